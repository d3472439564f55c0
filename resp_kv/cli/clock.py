"""`resp-kv clock`: what a directory holds from the future, and bringing it back.

One moment is chosen for all nodes of a cluster. Whatever was stamped later is stamped just after it, in the
same order (cluster/versions/restamp.py), so that all replicas go on to agree, and all that is written from
then on wins.
"""

import os
import time
from contextlib import suppress

from cluster.placement.document import DocumentError, from_json
from cluster.versions.restamp import Restamp
from engine.entries.record import Record
from engine.errors import EngineError
from engine.rescue.restamp import count_after, restamp_directory
from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.files.data_folders import check_own
from resp_kv.cli.files.healing_note import Healing, last_healing, note_healing
from resp_kv.cli.output import say, shell_word, tell, time_text
from resp_kv.shell.durable_file import read_file
from resp_kv.shell.lone_time import stored_setting
from resp_kv.shell.rollback.restored import mark_if_checkpoint
from resp_kv.shell.storage.keeping_disk import KeepingDisk

DOCUMENT = "cluster.json"


def show(directory, now_ms=None, as_json=False):
    """Prints how much lies in the future."""
    count, greatest = _counted(directory, now_ms or _store_time_ms(directory))
    verdict = "nothing is from the future" if not count else (
        f"{count} entries are from the future. When the clocks are right, stop every node of the cluster, "
        f"then run resp-kv clock {shell_word(directory)} --heal now")
    tell(as_json, {"latest_ms": greatest >> 16, "from_the_future": count},
         f"{directory}: the latest timestamp is from {time_text(greatest >> 16)}\n{verdict}")


def heal(directory, moment=None, now_ms=None, as_json=False):
    """Brings it back to just after a moment, Unix milliseconds or "now"; prints what to run elsewhere."""
    now_ms = now_ms or _store_time_ms(directory)
    moment_ms = _moment(moment, now_ms)
    count, greatest = _counted(directory, moment_ms)
    begun = last_healing(directory)
    if begun is not None and (moment == "now" or moment_ms == begun.moment_ms):
        moment_ms = begun.moment_ms
        changed = _restamped(directory, moment_ms) if greatest == begun.greatest_hlc else 0
    else:
        if young := count - _counted(directory, now_ms)[0]:
            raise Failure(f"{young} entries of {directory} were written after {moment_ms} by a clock that "
                          "was right: stop all nodes, then choose one later moment for all of them")
        note_healing(directory, Healing(moment_ms, greatest), changes_tables=count > 0)
        changed = _restamped(directory, moment_ms)
    tell(as_json, {"healed": changed, "moment_ms": moment_ms},
         f"{directory}: {changed} entries came back from the future to {time_text(moment_ms)}")
    if not as_json and os.path.exists(os.path.join(directory, DOCUMENT)):
        say("before any node starts, run on each of the others, with this number: "
              f"resp-kv clock DIRECTORY --heal {moment_ms}")


def _store_time_ms(directory):
    """The time that a node would start with, which is ahead of the system clock after a step back."""
    check_own(directory)
    with as_failure(EngineError, OSError):
        text = read_file(os.path.join(directory, DOCUMENT))
        setting = stored_setting(str(directory))
    with suppress(DocumentError):          # a document that cannot be read is too old for a shift, or lost
        setting = from_json(text).clock if text else setting
    return int(time.time() * 1000) + setting.shift_ms


def _restamped(directory, moment_ms):
    restamp = Restamp(moment_ms)
    with as_failure(EngineError, OSError):
        return restamp_directory(str(directory), restamp.after_hlc, _Change(restamp), disk=_disk(directory))


def _disk(directory):
    """Opening the engine flushes the log, which the next backup may want. The node trims what is kept."""
    mark_if_checkpoint(str(directory))
    disk = KeepingDisk(str(directory), 0)
    disk.keeps_all = True
    return disk


class _Change:
    """What restamp_directory asks for."""

    def __init__(self, restamp):
        self.restamp, self.hlc = restamp, restamp.hlc

    def __call__(self, record):
        hlc, actor, deadline_ms, annotation, _, value = self.restamp.version(
            record.hlc, record.actor, record.deadline_ms, record.annotation, record.deleted, record.value)
        return Record(record.key, value, hlc, actor, deadline_ms, annotation, record.kind)


def _counted(directory, moment_ms):
    check_own(directory)
    with as_failure(EngineError, OSError):
        return count_after(str(directory), Restamp(moment_ms).after_hlc, disk=_disk(directory))


def _moment(text, now_ms):
    if text in (None, "now"):
        return now_ms
    if not text.isdigit() or not 0 < int(text) <= now_ms:
        raise Failure(f"'{text}' is not a past time in Unix milliseconds, such as {now_ms}")
    return int(text)
