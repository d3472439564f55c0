"""`resp-kv check`, `check --salvage` and `dump`: a data directory seen from outside, without a server."""

import os
import sys

from cluster.versions.version import Version
from engine.errors import DirectoryInUse, EngineError
from engine.rescue.check import DamagedDirectory, check_directory, dump_file
from engine.rescue.salvage import salvage_directory
from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.files.data_folders import check_readable
from resp_kv.cli.files.salvaging import copy_small_files, note_losses
from resp_kv.cli.files.staging import staged
from resp_kv.cli.output import console, escape, progress, say, tell
from resp_kv.cli.signals import cleaning_up_on_signals


def check(directory, as_json=False):
    """Prints what was verified, then every damage; Failure when there is one."""
    check_readable(directory)
    try:
        with progress("checking"):
            report, damages = check_directory(str(directory)).splitlines(), []
    except DamagedDirectory as found:
        report, damages = found.report, found.damages
    except DirectoryInUse as error:
        raise Failure(f"{error}: stop the node first") from None
    except (EngineError, OSError) as error:
        raise Failure(error) from None
    tell(as_json, {"whole": not damages, "damages": damages, "report": report}, "\n".join(report))
    if not as_json:
        _print_damages(damages, f"{directory} is whole")
    if damages:
        raise Failure(f"{directory} is damaged in {len(damages)} places")


def salvage(directory, target, as_json=False):
    """Puts what can be read into `target`, prints every loss; Failure when there is one."""
    check_readable(directory)
    with (as_failure(EngineError, OSError), cleaning_up_on_signals(as_json), staged(target) as stage,
          progress("salvaging")):
        result = salvage_directory(str(directory), str(stage))
        result.lost += copy_small_files(directory, stage)
        if result.lost:
            note_losses(directory, stage)
    summary = f"{target}: {result.recovered} entries, older versions and deletes included"
    tell(as_json, {"entries": result.recovered, "lost": list(map(str, result.lost)), "notes": result.notes},
         "\n".join([*result.notes, summary]))
    if not as_json:
        _print_damages(result.lost, "nothing was lost")
    if result.lost:
        raise Failure(f"{len(result.lost)} places of {directory} were lost")


def dump(file, as_json=False):
    """Prints a log, a table or a manifest as lines, up to the first damage."""
    if not file.is_file():
        raise Failure(f"{file} is not a file")
    try:
        for line in dump_file(str(file), deadline_text=_expiry_text):
            tell(as_json, {"line": line}, escape(line))
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # `| head` had enough
    except (EngineError, OSError, ValueError) as error:
        raise Failure(error) from None


def _expiry_text(word):
    lane = Version(b"", 0, 0, word).lane
    return f"mark of lane {lane}" if lane else f"deadline {word}"


def _print_damages(damages, otherwise):
    screen = console()
    for damage in damages:
        screen.print(escape(damage), style="bold red", soft_wrap=True)
    if not damages:
        say(otherwise)
