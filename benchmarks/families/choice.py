"""The options by which a benchmark's rows and turns are chosen."""

import argparse
import re
from collections.abc import Sequence


def check_choice(parser: argparse.ArgumentParser, options: argparse.Namespace, names: Sequence[str]) -> None:
    """End the program unless --rounds and --seconds are positive, and --only matches one of the names."""
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("--rounds and --seconds must be above 0")
    try:
        if not any(re.search(options.only, name) for name in names):
            parser.error(f"--only matches none of: {'; '.join(names)}")
    except re.error as error:
        parser.error(f"--only is no regular expression: {error}")
