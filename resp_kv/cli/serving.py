"""`resp-kv serve`: configuration, log, what can be tried before the start, then the server.

Whatever keeps it from starting is one sentence on standard error, and in the log file if there is one. A
server that shall start again does so in the same process, as the program that is installed by then.
"""

import contextlib
import fcntl
import io
import logging
import os
import sys
from functools import partial

from resp_kv.cli import processes
from resp_kv.cli.command_line import hide_secrets
from resp_kv.cli.failure import Failure, UsageFailure, as_failure, told
from resp_kv.cli.output import say
from resp_kv.config import config as configuration
from resp_kv.config.loader import ArgumentError, ConfigurationError, load, standard_input
from resp_kv.shell import early_signals, forecast, new_cluster, preflight, rehearsal
from resp_kv.shell.host import RESTART
from resp_kv.shell.logs import start_logging
from resp_kv.shell.processes import start
from resp_kv.shell.tls import date_problems, needed_certificates

log = logging.getLogger("resp_kv.server")


def main() -> None:
    """`resp-kv serve ...` without the other commands."""
    hide_secrets()
    with told(as_json="--json" in sys.argv):
        serve(sys.argv[2:])


def serve(arguments: list[str]) -> None:
    """Runs until the server stops; Failure when it cannot start."""
    if "--json" in arguments:
        arguments = [word for word in arguments if word != "--json"] + ["--log-format", "json"]
    is_trial, piped = rehearsal.OPTION in arguments, None
    is_new = new_cluster.OPTION in arguments
    arguments = [word for word in arguments if word not in (rehearsal.OPTION, new_cluster.OPTION)]
    if arguments[:1] == ["-"]:
        piped = standard_input()
        sys.stdin = io.StringIO(piped)
    config, place = _configuration(arguments)
    count = processes.wanted(config)
    if is_new:
        with as_failure(preflight.CannotStart):
            new_cluster.allow(config, count)
    run = partial(processes.run, count=count) if count > 1 else partial(
        _server(), piped=piped, place=place, check_health=_health_check(config))
    notes = config.notes + (config.warnings(count) if place is None else [])     # once for all processes
    if is_trial:
        return _try_files(config, count, notes)
    try:
        start_logging(config)
    except OSError as error:
        raise Failure(f"cannot write the log {error.filename} (logfile): {error.strerror}") from None
    for note in notes:
        log.warning("%s", note)
    try:
        preflight.check(config, count)
        status = run(config)
    except preflight.CannotStart as error:
        if config.get("logfile"):
            log.error("cannot start: %s", error)
        raise Failure(error) from None
    finally:
        early_signals.ignore_harmless()        # Python would put their default action back when it ends
    if status == RESTART:
        log.info("starting again")
        if piped is not None:
            _pipe_again(os.fsencode(piped))
        early_signals.prepare_exec()
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])
    sys.exit(status or 0)


def _configuration(arguments):
    """Return the Config, and the start.Place of one of several `processes` or None."""
    try:
        path, settings = load(arguments)
        if start.is_watched(settings):
            return start.join(settings)
        return configuration.from_settings(path, settings), None
    except ArgumentError as error:
        raise UsageFailure(error) from None
    except (ConfigurationError, OSError) as error:
        raise Failure(error) from None


def _try_files(config, count, notes):
    if problems := [*forecast.obstacles(config, count), *date_problems(needed_certificates(config.get)),
                    *rehearsal.lost_secrets(config), *rehearsal.older_cluster(config)]:
        raise Failure("\n".join(problems))
    for note in notes:
        say(f"warning: {note}")
    say("the configuration is valid")


def _pipe_again(settings):
    """Make them the standard input of the next start. A pipe, since passwords do not belong on a disk."""
    reader, writer = os.pipe()
    with contextlib.suppress(OSError):
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, len(settings))
    os.set_blocking(writer, False)
    if os.write(writer, settings) < len(settings):
        raise Failure("the configuration on standard input is too long for a restart: put it into a file")
    os.close(writer)
    os.dup2(reader, 0)


def _health_check(config):
    """Only a node with a console spends memory on the code of `status`."""
    if not config.get("console-port"):
        return None
    from resp_kv.cli.running.console_health import check_health

    return check_health


def _server():
    try:
        from resp_kv.shell.server import run
    except ModuleNotFoundError as error:
        ours = (error.name or "").partition(".")[0] in ("resp_kv", "engine", "cluster")
        what = "the compiled module" if ours else "the package"
        raise Failure(f"{what} {error.name} is missing: run `make build`") from None
    except ImportError as error:
        what = "the compiled modules do not fit this Python"
        raise Failure(f"{what} ({error}): run `make build`") from None
    return run
