"""`python -m tests.e2e.protocol_6 serve ...`: today's server, greeting as the release before it did."""

from resp_kv.__main__ import main
from resp_kv.shell.cluster import handshake

if __name__ == "__main__":
    handshake.PROTOCOL, handshake.PROTOCOL_MIN = 6, 6
    main()
