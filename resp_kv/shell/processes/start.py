"""How the watching process hands the record to its processes, and how each of them starts from it.

The record lies in memory. It outlasts any of the processes, and ends with the server.
"""

import os
from pathlib import Path
from typing import Any, NamedTuple

from resp_kv.config.config import Config
from resp_kv.config.loader import ConfigurationError, Setting
from resp_kv.shell.memory import libc
from resp_kv.shell.processes import config_file, settings
from resp_kv.shell.processes.record import Record
from resp_kv.shell.sizing.limits import PROCESSES_VARIABLE, count_in

RECORD_VARIABLE = "RESP_KV_PROCESSES_RECORD"       # its file descriptor
FILE = "kv-processes"
MFD_CLOEXEC = 1


class Place(NamedTuple):
    """Where one process stands in its server. `folder` is the server's `dir`."""

    record: Record
    number: int
    others: list[int]
    folder: Path

    def folder_of(self, number: int) -> Path:
        return place(self.folder, number)


def place(folder: Path, number: int) -> Path:
    """Return the `dir` of a process, given that of its server."""
    return folder if number == 1 else folder / f"process-{number}"


def new_record(config: Any, overridden: set[str]) -> Record:
    """For the watching process, which gives its processes other values for some directives."""
    # The os module of a portable Python, such as that of uv, may lack this function.
    record = Record(libc.memfd_create(FILE.encode(), MFD_CLOEXEC))
    record.write(config_file.described(config, overridden))
    return record


def is_watched(given: list[Setting]) -> bool:
    """Return whether a process with these settings is one of several that a watching process has started."""
    return PROCESSES_VARIABLE in os.environ and any(setting.name == "shared-port" for setting in given)


def join(given: list[Setting]) -> tuple[Any, Place]:
    """Return the Config of this process, with all that has changed since the server's start, and its Place.
    Raises OSError and ConfigurationError."""
    if RECORD_VARIABLE not in os.environ:
        raise ConfigurationError("the watching process is too old: stop and start the server as a whole")
    words = {setting.name: setting.words[0] for setting in given}
    number = int(words.get("port") or Config().get("port")) - int(words["shared-port"])
    folder = Path(words["dir"]) if number == 1 else Path(words["dir"]).parent
    record = Record(int(os.environ[RECORD_VARIABLE]))
    others = [other for other in range(1, count_in(os.environ[PROCESSES_VARIABLE]) + 1) if other != number]
    _, fields = record.read()
    config = Config(config_file.with_access(settings.at_start(given, fields), fields), fields.get("path"))
    return config, Place(record, number, others, folder)


def inherited_descriptors() -> list[int]:
    return [int(os.environ[RECORD_VARIABLE])] if RECORD_VARIABLE in os.environ else []
