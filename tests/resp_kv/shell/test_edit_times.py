"""Edits and commands keep their order, whenever the system clock is set."""

from types import SimpleNamespace

import pytest

from cluster.versions.unix_time import UnixClock
from resp_kv import commands
from resp_kv.config import config as configuration
from resp_kv.member.users.saved import SavedUsers
from resp_kv.shell.users import edit_times
from resp_kv.shell.users.changes import UserChanges
from resp_kv.shell.users.sources import UserSources
from resp_kv.users.users import Users
from resp_kv.users.versions import Entry, Update

HOUR_MS = 3_600_000
KEY, COMMANDED = "login bob", ("on", "#" + "0" * 64)


class Machine:
    """Each action takes a second. `offset_ms` is how far the system clock is behind the store's time."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.now_ms, self.offset_ms = folder, 1000 * HOUR_MS, 0
        self.file_ms, self.record = 0, None
        monkeypatch.setattr(edit_times, "system_ms", lambda: self.now_ms - self.offset_ms)
        monkeypatch.setattr(edit_times, "os", SimpleNamespace(
            stat=lambda _: SimpleNamespace(st_ctime_ns=self.file_ms * 1_000_000)))
        self.edit("one")

    def edit(self, password="edited"):
        (self.folder / "conf").write_text(f"user bob on >{password}\n")
        self.file_ms = self.now_ms - self.offset_ms

    def act(self, actions, command):
        for action in actions.split():
            self.now_ms += 1000 + 2 * HOUR_MS * (action == "wait")
            self.offset_ms += {"back": HOUR_MS, "forward": -HOUR_MS}.get(action, 0)
            self.node.now_ms, self.node.clock.offset_ms = self.now_ms, self.offset_ms
            {"edit": self.edit, "command": command}.get(action, lambda: None)()
        self.now_ms += 1000

    def start(self, offset_ms):
        """`offset_ms` is the shift that the node knows of."""
        config, table, clock = configuration.read([str(self.folder / "conf")]), commands.load(), UnixClock()
        clock.offset_ms = offset_ms
        self.node = SimpleNamespace(config=config, commands=table, users=Users(config, table, {}, None),
                                    clock=clock, now_ms=self.now_ms, host=SimpleNamespace(processes=None))
        return self.node

    def start_member(self, offset_ms):
        node = self.start(offset_ms)
        file = SimpleNamespace(read=lambda: self.record, write=lambda text: setattr(self, "record", text))
        saved = SavedUsers(node, file, UserSources(node))
        saved.user_set.settle(1)
        saved.resume(is_permanent=True)
        return saved


@pytest.fixture
def machine(tmp_path, monkeypatch):
    return Machine(tmp_path, monkeypatch)


histories = pytest.mark.parametrize("actions", [
    "back command edit", "command back edit", "command edit back", "back command edit forward",
    "forward command edit", "command edit forward", "back edit command", "edit back command",
    "edit command back", "edit back command wait", "edit command back wait", "forward edit command"])


def is_edit_later(actions):
    return actions.index("edit") > actions.index("command")


@histories
@pytest.mark.parametrize("knows_shift", [True, False])
def test_the_later_of_an_edit_and_a_command_wins(machine, actions, knows_shift):
    saved = machine.start_member(0)

    def command():
        saved.user_set.save(saved.user_set.change({KEY: COMMANDED}, machine.now_ms).live)
        saved.store()

    machine.act(actions, command)
    rules = machine.start_member(machine.offset_ms * knows_shift).user_set.rules_of(KEY)
    assert (rules != COMMANDED) == is_edit_later(actions)


@pytest.mark.parametrize("actions", ["back command edit", "back edit command", "edit command back"])
def test_so_it_does_if_the_node_has_missed_the_command(machine, actions):
    missed = Update(True)
    machine.start_member(0)
    machine.act(actions, lambda: missed.saved.update({KEY: Entry(machine.now_ms, COMMANDED)}))
    user_set = machine.start_member(machine.offset_ms).user_set
    user_set.merge(missed)
    assert (user_set.rules_of(KEY) != COMMANDED) == is_edit_later(actions)


@histories
def test_a_single_node_keeps_a_deletion_unless_the_edit_is_later(machine, actions):
    changes = UserChanges(machine.start(0), str(machine.folder))

    def command():
        machine.node.users.delete(b"bob")
        changes.note_users_changed()

    machine.act(actions, command)
    UserChanges(machine.start(machine.offset_ms), str(machine.folder)).restore()
    assert (machine.node.users.get(b"bob") is not None) == is_edit_later(actions)
