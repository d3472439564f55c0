"""A node's saved users: users.json beside the data, and the operator's files (shell/users/sources.py).

    {"baseline": Baseline, "saved": {key: Entry}, "sources": {key: Entry}, "written": {key: timestamp}}

`baseline` and `saved` are those of the UserSet. `sources` is what the operator's files said when this node
last read or wrote them, with the timestamp that each key had then. Whatever they say differently at the next
start is an edit. `written` has the timestamps of the saves that those files have received.

Only a settled set is stored. A node that has none starts from the operator's files alone.
"""

import json
import logging
from typing import Any

from resp_kv.errors import CommandError
from resp_kv.member.host import DurableFile, Sources
from resp_kv.users.files import UsersError
from resp_kv.users.versions import (
    NO_ENTRY,
    SAVE_REQUIREPASS,
    SAVE_USERS,
    Baseline,
    Entries,
    Entry,
    Update,
    UserSet,
    baseline_in,
    differing,
    entries_in,
    values_of,
)

log = logging.getLogger("resp_kv.users")

FILE = "users.json"


class SavedUsers:
    """`user_set` begins as the last saved users, with the edits made since. `problem` says why the last
    `store` has failed, or is empty. Raises OSError."""

    def __init__(self, node: Any, file: DurableFile, sources: Sources) -> None:
        self.file, self.sources = file, sources
        self.known: Entries = {}
        self.written: dict[str, int] = {}
        self.problem = ""
        values = values_of(node.users)
        self.user_set = self.read() or UserSet(Baseline(values, self.sources.edited_ms()), {})
        if self.user_set.is_settled:
            edited = differing(values, {key: entry.rules for key, entry in self.known.items()})
            edited_ms = self.sources.edited_ms()
            self.user_set.merge(Update(True, saved={
                key: Entry(max(edited_ms, self.known.get(key, NO_ENTRY).at_ms + 1), values.get(key, ()))
                for key in edited}))
        self.note_sources()
        self.store()

    def read(self) -> UserSet | None:
        text = self.file.read()
        if text is None:
            return None
        try:
            fields = json.loads(text)
            user_set = UserSet(baseline_in(fields["baseline"]), entries_in(fields["saved"]))
            written = {key: int(at_ms) for key, at_ms in fields["written"].items()}
            self.known, self.written = entries_in(fields["sources"]), written
        except (ValueError, TypeError, KeyError, AttributeError, OverflowError) as error:
            log.warning("%s is damaged (%s): this node takes the users of the others", self.file.path, error)
            return None
        return user_set

    def note_load(self) -> None:
        self.sources.note_load()
        self.note_sources()

    def note_sources(self) -> None:
        """Raises UsersError."""
        values, saved = self.sources.values(), self.user_set.saved
        self.known = {key: Entry(saved.get(key, NO_ENTRY).at_ms, values.get(key, ()))
                      for key in [*values, *saved]}

    def store(self) -> None:
        """Write all that is saved, durably. One file that cannot be written does not hold back the other."""
        problem = ""
        for write in self.write_sources, self.write_own:
            try:
                write()
            except (CommandError, UsersError, OSError) as error:
                problem = str(error).removeprefix("ERR ").replace("\n", "; ")
        if problem and problem != self.problem:
            log.warning("cannot save the users: %s", problem)
        self.problem = problem

    def write_sources(self) -> None:
        saves = {key: self.user_set.saved.get(key, NO_ENTRY).at_ms for key in (SAVE_USERS, SAVE_REQUIREPASS)}
        due = [key for key, at_ms in saves.items() if at_ms > self.written.get(key, 0)]
        if not due:
            return
        try:
            self.sources.write(self.user_set.saved_values(), users=SAVE_USERS in due,
                               requirepass=SAVE_REQUIREPASS in due)
        finally:
            self.note_sources()
        self.written = saves

    def write_own(self) -> None:
        if self.user_set.is_settled:
            self.file.write(json.dumps({
                "baseline": self.user_set.baseline, "saved": self.user_set.saved, "sources": self.known,
                "written": self.written}, sort_keys=True).encode() + b"\n")
