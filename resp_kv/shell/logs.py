"""Log lines in Redis's manner: process, time, level sign, text; to standard output or a file. Or, for who
collects them, JSON objects with time, level, process, logger, message, and the traceback in `error`.

Whatever a client or another node has sent may be in a text. So each entry is one line, cut where it gets too
long, without control characters; only our own tracebacks have more lines, and those begin with blanks. And of
what others can cause at will only so many lines of a kind are written in a minute.

Redis opens its file for each line, so rules for rotating its log send no signal. Here each line first checks
that the name still leads to the open file. SIGHUP opens a new one at once.
"""

import contextlib
import json
import logging
import os
import sys
import time
from datetime import UTC, datetime

from resp_kv.printable import printable

LEVELS = {"debug": logging.DEBUG, "verbose": logging.INFO - 1, "notice": logging.INFO,
          "warning": logging.WARNING, "nothing": logging.CRITICAL + 1}
NAMES = {level: name for name, level in LEVELS.items()}
SIGNS = {logging.DEBUG: ".", logging.INFO - 1: "-", logging.INFO: "*"}
CHARACTERS_MAX = 2000
CAUSED_BY_OTHERS = ("resp_kv.peers", "resp_kv.links", "resp_kv.driver", "resp_kv.cluster",
                    "resp_kv.routing.router")
ALIKE_MAX, ALIKE_S = 30, 60


class LineFormat(logging.Formatter):
    def format(self, record):
        moment = time.strftime("%d %b %Y %H:%M:%S", time.localtime(record.created))
        sign = SIGNS.get(record.levelno, "#")
        line = (f"{os.getpid()} {moment}.{int(record.msecs):03d} {sign} {one_line(record.getMessage())}")
        if record.exc_info:
            lines = self.formatException(record.exc_info).split("\n")
            line += "".join(["\n  " + one_line(part) for part in lines])
        return line


class JsonFormat(logging.Formatter):
    def format(self, record):
        moment = datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds")
        entry = {"time": moment, "level": NAMES.get(record.levelno, "warning"), "process": os.getpid(),
                 "logger": record.name, "message": record.getMessage()[:CHARACTERS_MAX]}
        if record.exc_info:
            entry["error"] = self.formatException(record.exc_info)
        return json.dumps(entry)


def one_line(text):
    """The same text, if it is short and printable; else cut, with escapes such as \\n and \\x1b."""
    if len(text) > CHARACTERS_MAX:
        text = f"{text[:CHARACTERS_MAX]}... ({len(text)} characters)"
    return printable(text)


class Flood(logging.Filter):
    """Lets ALIKE_MAX records of one template pass in ALIKE_S; the next that passes says how many did not."""

    def __init__(self):
        super().__init__()
        self.seen = {}                   # template -> [when its period began, passed, left out]

    def filter(self, record):
        kind = record.msg
        began, passed, left_out = self.seen.get(kind, (0, 0, 0))
        if abs(record.created - began) >= ALIKE_S:
            self.seen[kind] = (record.created, 1, 0)
            if left_out:
                record.msg, record.args = "%s (%d lines like this were left out before it)", (
                    record.getMessage(), left_out)
            return True
        passes = passed < ALIKE_MAX
        self.seen[kind] = (began, passed + passes, left_out + (not passes))
        return passes


class LogFile(logging.FileHandler):
    def emit(self, record: logging.LogRecord) -> None:
        if self.stream is not None and not self.is_in_place():
            with contextlib.suppress(OSError):       # a line in the old file is better than none
                self.open_again()
        super().emit(record)

    def is_in_place(self) -> bool:
        """Return False if the open file has been moved or deleted."""
        try:
            return os.path.samestat(os.stat(self.baseFilename), os.fstat(self.stream.fileno()))
        except OSError:
            return False

    def open_again(self):
        """Go on in the file that has the name now; OSError leaves everything as it was."""
        fresh = self._open()
        with self.lock:
            old, self.stream = self.stream, fresh
        for standard in (sys.stdout, sys.stderr):        # `resp-kv local` sends them here as well
            with contextlib.suppress(OSError, ValueError):
                if os.path.sameopenfile(standard.fileno(), old.fileno()):
                    os.dup2(fresh.fileno(), standard.fileno())
        old.close()


def start_logging(config):
    """Write the package's log as the directives loglevel and logfile say; OSError names the file."""
    path = config.path_of("logfile")
    if path and not os.path.isdir(os.path.dirname(path)):
        with contextlib.suppress(OSError):       # the log may belong in a data folder that is still to come
            os.makedirs(config.get("dir"))
    handler = LogFile(path, errors="backslashreplace") if path else logging.StreamHandler(sys.stdout)
    handler.setFormatter(JsonFormat() if config.get("log-format") == "json" else LineFormat())
    logging.raiseExceptions = False          # a log that cannot be written must not fill standard error
    root = logging.getLogger()
    root.handlers[:] = [handler]
    for name in CAUSED_BY_OTHERS:
        logging.getLogger(name).addFilter(Flood())
    set_level(config.get("loglevel"))
    config.subscribe("loglevel", set_level)


def open_again():
    """What became of the log file, in a sentence."""
    handler = logging.getLogger().handlers[0]
    if not isinstance(handler, LogFile):
        return "log lines go to standard output, there is no logfile to open again"
    try:
        handler.open_again()
    except OSError as error:
        return f"cannot open the log file again ({error.strerror}), going on in the old one"
    return "the log file was opened again"


def set_level(name):
    logging.getLogger().setLevel(LEVELS[name])
