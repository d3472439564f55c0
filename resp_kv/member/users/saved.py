"""A node's saved users: users.json beside the data, and the operator's files (shell/users/sources.py).

    {"baseline": Baseline, "saved": {key: Entry}, "sources": {key: Entry}, "written": {key: timestamp},
     "permanent": bool, "levels": bool, "times": {path: [file_ms, stored_ms]}}

`baseline` and `saved` are those of the UserSet. `sources` is what the operator's files said when this node
last read or wrote them, with the timestamp that each key had then. Whatever they say differently at the next
start is an edit. `written` has the timestamps of the saves that those files have received.
`permanent` says that the node shares whatever its directives say, and `levels` that `sources` includes the
levels. emptied.py adds fields that tell an empty file from an edit.
`times` dates the files (shell/users/edit_times.py), and may be absent.

Only a settled set is stored. A node that has none starts from the operator's files alone. Between a
comparison of users and the beginning, the file is {"accepted": number, "sources": {key: rules}}.
"""

import json
import logging
from collections.abc import Callable
from typing import Any

from resp_kv.errors import CommandError
from resp_kv.member.host import DurableFile, Sources
from resp_kv.member.users.emptied import EmptiedFiles
from resp_kv.users.files import UsersError, line_of, lines_in
from resp_kv.users.levels import DIRECTIVE, level_values, levels_in, levels_with, without_levels
from resp_kv.users.origins import ACL_FILE
from resp_kv.users.versions import (
    DEFAULT_LOGIN,
    EARLIEST_MS,
    NO_ENTRY,
    REQUIREPASS,
    SAVE_REQUIREPASS,
    SAVE_USERS,
    Baseline,
    Entries,
    Entry,
    Update,
    UserSet,
    Values,
    baseline_in,
    differing,
    entries_in,
    is_open,
    values_in,
    values_of,
)

log = logging.getLogger("resp_kv.users")

FILE = "users.json"
NO_USERS = ("has no users, and loading it would delete those of all nodes: nothing was changed. To delete "
            "all users, use ACL DELUSER, or leave a line for the user default in the file")


class SavedUsers:
    """`user_set` counts after `resume` or `begin`. `problem` says why the last write has failed, or is empty,
    and `own_problem` the same of users.json alone. Raises OSError."""

    def __init__(self, node: Any, file: DurableFile, sources: Sources) -> None:
        self.node, self.file, self.sources = node, file, sources
        self.user_set = UserSet(Baseline(values_of(node.users), sources.edited_ms()), {})
        self.known: Entries = {}
        self.emptied = EmptiedFiles(node.users, sources)
        self.written: dict[str, int] = {}
        self.is_permanent = self.has_levels = False
        self.accepted: tuple[int, Values] | None = None
        self.problem = self.own_problem = ""
        if (text := file.read()) is not None:
            try:
                self.take(json.loads(text))
            except (ValueError, TypeError, KeyError, AttributeError, OverflowError) as error:
                log.warning("%s is damaged (%s): this node takes the users of the others", file.path, error)

    def take(self, fields: Any) -> None:
        if "accepted" in fields:
            self.take_acceptance(fields)
            return
        user_set = UserSet(baseline_in(fields["baseline"]), entries_in(fields["saved"]))
        written = {key: int(at_ms) for key, at_ms in fields["written"].items()}
        known = entries_in(fields["sources"])
        self.emptied.take(fields)
        self.sources.resume_times(fields.get("times", {}))
        self.known, self.written = known, written
        self.user_set = user_set
        self.is_permanent = bool(fields.get("permanent"))
        self.has_levels = bool(fields.get("levels"))

    def take_acceptance(self, fields: Any) -> None:
        """What an emptied file has lost since then must not count as a change of this node."""
        number, before = int(fields["accepted"]), values_in(fields["sources"])
        self.emptied.take(fields)
        self.emptied.examine()
        now = values_of(self.node.users)
        self.accepted = number, before | {key: now.get(key, ()) for key in self.emptied.kept()}

    def resume(self, *, is_permanent: bool) -> None:
        """At the start: go on with the last saved users, and the edits made since."""
        self.is_permanent = is_permanent
        if self.user_set.is_settled:
            put_back = self.emptied.examine()
            values = values_of(self.node.users) | self.emptied.kept()
            if self.has_levels:
                values |= level_values(self.node.config.get(DIRECTIVE))
            edited = differing(values, {key: entry.rules for key, entry in self.known.items()})
            if self.node.host.processes is not None:
                edited = self.node.host.processes.user_edits_among(edited, values)
            self.user_set.merge(Update(True, saved={key: Entry(self.edit_ms(key), values.get(key, ()))
                                                    for key in edited if key not in put_back}))
        self.report_empty_files()
        self.note_sources()
        self.store()

    def edit_ms(self, key: str) -> int:
        """Return the timestamp of an edit. It follows what this node had saved before, even if the clock has
        been set meanwhile."""
        earlier = self.user_set.saved if self.sources.is_edited_since_record(key) else self.known
        return max(self.sources.edited_ms(key), earlier.get(key, NO_ENTRY).at_ms + 1)

    def resume_provisionally(self) -> None:
        """On joining: what commands have changed since the start counts beside any founder's files."""
        self.resume(is_permanent=True)
        if not self.user_set.is_settled:
            values = values_of(self.node.users)
            changes = {key: values.get(key, ()) for key in differing(self.user_set.baseline.values, values)}
            self.user_set.save(self.user_set.change(changes, self.node.now_ms).live)

    # -- the password of `default` ------------------------------------------------------------

    def add_first_password(self, user_set: UserSet) -> None:
        """This node has no history, and meets the cluster's users. If `default` has never had a password
        there, the requirepass of its files is no revoked one, and counts as an edit."""
        values = self.sources.values()
        if (is_open(user_set.rules_of(DEFAULT_LOGIN)) and DEFAULT_LOGIN not in user_set.live
                and "#" + "".join(values[REQUIREPASS]) in values[DEFAULT_LOGIN]
                and "on" in values[DEFAULT_LOGIN]):
            log.warning("the cluster has had no password, and all nodes take the requirepass of this one")
            user_set.merge(Update(True, saved={key: Entry(EARLIEST_MS, values[key])
                                               for key in (REQUIREPASS, DEFAULT_LOGIN)}))

    def do_files_protect_default(self) -> bool:
        return not is_open(self.known[DEFAULT_LOGIN].rules)

    # -- empty files (emptied.py) -------------------------------------------------------------

    def admit(self, acl_text: bytes) -> bool:
        """Return whether ACL LOAD is to apply this text. Raises UsersError to refuse it."""
        users = self.node.users
        if lines_in(acl_text):
            if self.emptied.is_put_back(acl_text):
                self.note_without_loading(acl_text)
                return False
        elif ACL_FILE in self.emptied.files or users.lines != [line_of(users.first_default())]:
            self.note_without_loading(acl_text)
            raise UsersError(f"{self.sources.name_of(ACL_FILE)} {NO_USERS}")
        return True

    def note_without_loading(self, acl_text: bytes) -> None:
        self.sources.note_load(acl_text)
        self.emptied.examine()
        self.report_empty_files()
        self.note_sources()
        self.store()

    def empty_files(self) -> list[str]:
        """Return the names of the files that have lost users which the cluster still has."""
        return self.emptied.still_empty(self.user_set.saved_values()) if self.emptied.emptied else []

    def report_empty_files(self) -> None:
        for name in self.empty_files():
            log.warning("%s has lost all its users and passwords. That is no edit: this node keeps the "
                        "shared users. Put the file back, or save the users (docs/security.md#shared-users)",
                        name)

    # -- the beginning (comparison.py) --------------------------------------------------------

    def accept(self, number: int, values: Values) -> None:
        """Note durably that this node accepts a baseline while it has these users, or set `problem`."""
        self.emptied = EmptiedFiles(self.node.users, self.sources)
        self.emptied.note_own_change()
        content = json.dumps({"accepted": number, "sources": without_levels(self.sources.values()),
                              **self.emptied.fields()})
        try:
            self.file.write(content.encode() + b"\n")
        except OSError as error:
            self.note_problem(str(error))
            return
        self.note_problem("")
        self.accepted = number, values

    def users_at_acceptance(self, number: int) -> Values | None:
        """Return the users that this node would have now, had nobody changed any since it accepted that
        baseline: after a restart, those that its files had. Return None if it has not accepted it."""
        return self.accepted[1] if self.accepted is not None and self.accepted[0] == number else None

    def begin(self, user_set: UserSet) -> None:
        """Take the cluster's users. What the operator's files say at present will not count as an edit."""
        self.user_set = user_set
        self.written = {}
        self.is_permanent = self.has_levels = True
        self.report_empty_files()
        self.note_sources()
        self.store()

    def include_levels(self) -> None:
        """Levels are shared now, so an edit of them counts from now on."""
        if not self.has_levels:
            self.has_levels = True
            self.note_sources()
            self.store()

    # -- saving -------------------------------------------------------------------------------

    def note_sources(self) -> None:
        """Raises UsersError."""
        self.emptied.note_own_change()
        values, saved = self.sources.values() | self.emptied.kept(), self.user_set.saved
        if not self.has_levels:
            values = without_levels(values)
        self.known = {key: Entry(saved.get(key, NO_ENTRY).at_ms, values.get(key, ()))
                      for key in [*values, *saved]}

    def store(self) -> None:
        """Write all that is saved, durably. One file that cannot be written does not hold back the other."""
        problem = problem_of(self.write_sources)
        self.own_problem = problem_of(self.write_own)
        self.note_problem(self.own_problem or problem)

    def note_problem(self, problem: str) -> None:
        if problem and problem != self.problem:
            log.warning("cannot save the users: %s", problem)
        self.problem = problem

    def write_sources(self) -> None:
        """The `processes` of a server have the same files, so each first takes what the others have saved."""
        if self.node.host.processes is None:
            self.write_due_sources()
        elif self.node.others.shared_users is not None and self.due_saves():
            with self.node.host.processes.changing():
                self.write_due_sources()

    def due_saves(self) -> dict[str, int]:
        saves = {key: self.user_set.saved.get(key, NO_ENTRY).at_ms for key in (SAVE_USERS, SAVE_REQUIREPASS)}
        return {key: at_ms for key, at_ms in saves.items() if at_ms > self.written.get(key, 0)}

    def write_due_sources(self) -> None:
        due = self.due_saves()
        if not due:
            return
        levels = levels_with(levels_in(self.sources.values()), self.user_set.saved)
        try:
            self.sources.write(without_levels(self.user_set.saved_values()) | level_values(levels),
                               users=SAVE_USERS in due, requirepass=SAVE_REQUIREPASS in due)
        finally:
            self.note_sources()
        self.written |= due

    def write_own(self) -> None:
        if self.user_set.is_settled:
            times = self.sources.record_times()
            self.file.write(json.dumps({
                "baseline": self.user_set.baseline, "saved": self.user_set.saved, "sources": self.known,
                "written": self.written, "permanent": self.is_permanent, "levels": self.has_levels,
                **self.emptied.fields(), **({"times": times} if times else {}),
            }, sort_keys=True).encode() + b"\n")


def problem_of(write: Callable[[], None]) -> str:
    try:
        write()
    except (CommandError, UsersError, OSError) as error:
        return str(error).removeprefix("ERR ").replace("\n", "; ")
    return ""
