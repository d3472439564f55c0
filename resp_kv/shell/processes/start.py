"""How the watching process hands the record to its processes, and how each of them starts from it.

The record lies in memory. It outlasts any of the processes, and ends with the server.

A rolling restart replaces the processes, but not the watching one. If that is of a release before 0.5.0, it
has no record. The processes then use a file in the server's folder, which is named after the watching process
so that no later server reads it.
"""

import os
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

from resp_kv.config.config import Config
from resp_kv.config.loader import Setting
from resp_kv.shell.processes import config_file, settings
from resp_kv.shell.processes.record import Record
from resp_kv.shell.sizing.limits import PROCESSES_VARIABLE, count_in

RECORD_VARIABLE = "RESP_KV_PROCESSES_RECORD"       # its file descriptor
FILE = "kv-processes"
START_TIME_FIELD = 19                              # after the command's name; see proc_pid_stat(5)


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
    for path in Path(config.get("dir")).glob(f"{FILE}-[0-9]*-[0-9]*"):
        path.unlink()
    if hasattr(os, "memfd_create"):
        record = Record(os.memfd_create(FILE))
    else:                                          # a Python that was built for older systems
        with tempfile.TemporaryFile(dir=config.get("dir")) as file:
            record = Record(os.dup(file.fileno()))
    record.write(config_file.described(config, overridden))
    return record


def is_watched(given: list[Setting]) -> bool:
    """Return whether a process with these settings is one of several that a watching process has started."""
    return PROCESSES_VARIABLE in os.environ and any(setting.name == "shared-port" for setting in given)


def join(given: list[Setting]) -> tuple[Any, Place]:
    """Return the Config of this process, with all that has changed since the server's start, and its Place.
    Raises OSError and ConfigurationError."""
    words = {setting.name: setting.words[0] for setting in given}
    number = int(words.get("port") or Config().get("port")) - int(words["shared-port"])
    folder = Path(words["dir"]) if number == 1 else Path(words["dir"]).parent
    inherited = os.environ.get(RECORD_VARIABLE)
    record = Record(int(inherited) if inherited else open_file(folder))
    others = [other for other in range(1, count_in(os.environ[PROCESSES_VARIABLE]) + 1) if other != number]
    _, fields = record.read()
    config = Config(config_file.with_access(settings.at_start(given, fields), fields), fields.get("path"))
    return config, Place(record, number, others, folder)


def inherited_descriptors() -> list[int]:
    return [int(os.environ[RECORD_VARIABLE])] if RECORD_VARIABLE in os.environ else []


def open_file(folder: Path) -> int:
    parent = os.getppid()
    started = Path(f"/proc/{parent}/stat").read_bytes().rpartition(b")")[2].split()[START_TIME_FIELD]
    return os.open(folder / f"{FILE}-{parent}-{int(started)}", os.O_RDWR | os.O_CREAT, 0o600)
