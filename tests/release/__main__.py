import sys

from tests.release.run import main

sys.exit(main())
