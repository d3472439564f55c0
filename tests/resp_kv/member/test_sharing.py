"""The beginning of shared users, with changes and restarts between its messages; and shared levels."""

import errno
from itertools import permutations

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from resp_kv.member.member import LocalMember
from resp_kv.users.versions import values_of
from tests.resp_kv import replicated
from tests.resp_kv.member.host import MemoryHost
from tests.resp_kv.rig import Rig

BOB, EVE = "bob on >one >two", "eve on nopass"


class Node(replicated.Node):
    def open(self, folder):
        super().open(folder)
        self.folder, self.files, self.starts = folder, {}, []

    def restart(self, users, **directives):
        """Replace all above the ClusterNode. `users` are the lines of its files."""
        self.rig = Rig(f"{self.folder}-{len(self.starts)}", **self.settings, cluster_enabled="yes",
                       cluster_secret="s" * 32, **directives)
        self.starts.append(self.rig)
        self.rig.node.host.call_later = self.set_timer
        for line in users:
            self.rig.client.run("ACL", "SETUSER", *line.split())
        host = MemoryHost(self.files, lambda other: (self.number, other) not in self.nodes.cut)
        self.member = LocalMember(self.rig.node, self.whole, host)
        self.sharing = self.rig.node.others.user_sharing
        self.member.on_document(self.whole.document)
        self.whole.upgrade.raise_version = self.nodes.raise_version


class Members(replicated.Replicated):
    """The node `late` gets no message of those that share."""

    node_class = Node
    cluster_version = OLDEST
    late = None
    is_raised = False

    def raise_version(self, done):
        self.is_raised = True
        done("")

    def deliver(self, source, target, frame):
        if target != self.late or not self[source].rig.node.others.shared_users:
            super().deliver(source, target, frame)

    def restart(self, number, *users, **directives):
        self[number].restart(users, **directives)
        for other in 0, 1, 2:
            if other != number:
                self.disconnect(number, other)
                self.connect(number, other)
                self.connect(other, number)
        self.settle()

    def restart_all(self, *users, **directives):
        for number in 0, 1, 2:
            self.restart(number, *users, **directives)

    def start_together(self, *files):
        """`files` has the users of each node."""
        for node, users in zip(self, files, strict=True):
            node.restart(users)
        for one, other in permutations(range(3), 2):
            self.connect(one, other)
        self.settle()

    def upgrade(self):
        """Return the text of the error, or "" if the cluster version is raised."""
        reply = self.do(0, "KV.TOPOLOGY", "UPGRADE")
        assert self.is_raised != reply.startswith("-")
        return "" if self.is_raised else reply

    def share(self, *users):
        self.restart_all(*users)
        assert not self.upgrade()

    def settle(self):
        for _ in range(3):
            self.pass_ms(1000)

    def catch_up(self):
        self.late = None
        self.connect(0, 2)
        self.settle()

    def do(self, number, *words):
        client = self.new_client(number)
        reply = client.send(*words)
        self.settle()
        return (reply + client.output()).decode()

    def states(self):
        return [node.sharing.state for node in self]

    def users(self):
        """Return the users, which must be shared and equal."""
        first, *others = [values_of(node.rig.node.users) for node in self]
        assert self.states() == ["yes"] * 3 and others == [first] * 2
        return first

    def levels(self):
        return [node.rig.config.text("user-consistency") for node in self]


class FullDisk(dict):
    def __setitem__(self, name, content):
        raise OSError(errno.ENOSPC, "No space left")


newest = pytest.mark.parametrize("members", [NEWEST], indirect=True)


@pytest.fixture
def members(tmp_path, request, monkeypatch):
    monkeypatch.setattr(Members, "cluster_version", getattr(request, "param", OLDEST))
    made = Members(tmp_path)
    yield made
    made.close()
    for node in made:
        for rig in node.starts:
            rig.engine.close()


def begin_without_telling_the_last(members):
    """Its file has eve, whom it has deleted without saving."""
    members.late = 2
    for number, users in enumerate(([BOB], [BOB], [BOB, EVE])):
        members.restart(number, *users)
    assert members.states() == ["waiting"] * 3
    members.do(2, "ACL", "DELUSER", "eve")
    assert not members.upgrade()
    assert members.states() == ["yes", "yes", "waiting"]


@newest
def test_members_without_a_record_begin_as_founders_do_and_save_each_change(members):
    members.start_together([BOB], [BOB], [BOB])
    assert "login bob" in members.users()
    assert members.do(1, "ACL", "DELUSER", "bob") == ":1\r\n"
    members.start_together([BOB], [BOB], [BOB])
    assert "login bob" not in members.users()


@newest
def test_a_change_that_a_member_cannot_save_is_not_confirmed(members):
    members.start_together([BOB], [BOB], [BOB])
    members[2].member.user_sharing.saved.file.files = FullDisk()
    assert "No space left" in members.do(0, "ACL", "DELUSER", "bob")
    assert "login bob" not in members.users()


@pytest.mark.parametrize("members", [OLDEST, NEWEST], indirect=True)
def test_the_upgrade_refuses_unequal_users_and_names_them(members):
    members.restart(0, BOB)
    members.restart(1, "bob on >two >one", EVE)
    members.restart(2, BOB)
    members.do(2, "CONFIG", "SET", "requirepass", "word")
    refusal = members.upgrade()
    assert "and 10.0.0.1:7000, 10.0.0.2:7000: requirepass, default, eve. " in refusal
    assert members.states() == ["waiting"] * 3
    assert not any(node.rig.node.is_holding_clients for node in members)
    members.do(1, "ACL", "DELUSER", "eve")
    members.restart(2, BOB)
    assert not members.upgrade() and "login bob" in members.users()


def test_the_upgrade_needs_every_member_and_its_disk(members):
    members.restart_all(BOB)
    members.lose(2)
    assert "10.0.0.2:7000 does not answer" in members.upgrade()
    members.up(2)
    members[2].files = FullDisk()
    members.restart(2, BOB)
    assert "10.0.0.2:7000 cannot save its users" in members.upgrade()
    assert members.states() == ["waiting"] * 3


def test_the_upgrade_saves_the_changes_of_users_that_are_shared_already(members):
    members.restart_all(BOB, cluster_autosave_users="no")
    assert not members.upgrade()
    members.do(1, "ACL", "DELUSER", "bob")
    members.do(1, "ACL", "SETUSER", *EVE.split())
    members.restart_all(BOB)
    members.is_raised = False
    file = members[2].sharing.saved.file
    files, file.files = file.files, FullDisk()
    assert "No space left" in members.upgrade()
    file.files = files
    members.settle()
    members.settle()
    assert not members.upgrade()
    members.start_together([BOB], [BOB], [BOB])
    assert {"login bob", "login eve"} & members.users().keys() == {"login eve"}


def test_users_stay_separate_only_if_all_members_say_so(members):
    members.restart_all(cluster_shared_users="no")
    members.restart(1)
    assert "cluster-shared-users is no on 10.0.0.0:7000, 10.0.0.2:7000, but" in members.upgrade()
    members.restart(1, EVE, cluster_shared_users="no")
    assert not members.upgrade() and members.states() == ["no"] * 3


@pytest.mark.parametrize("members", [OLDEST, NEWEST], indirect=True)
@pytest.mark.parametrize("was_removed", [False, True])
def test_a_member_without_history_brings_a_first_password_but_no_removed_one(members, was_removed):
    members.share()
    if was_removed:
        members.new_client(0).pipeline("MULTI", "CONFIG SET requirepass word", "ACL SETUSER default nopass",
                                       "EXEC")
    members[2].files.clear()
    members.restart(2, requirepass="word")
    assert ("nopass" in members.users()["login default"]) == was_removed


def test_a_change_that_races_with_the_beginning_reaches_all(members):
    begin_without_telling_the_last(members)
    members.do(2, "ACL", "SETUSER", "bob", "<one")
    login = values_of(members[2].rig.node.users)["login bob"]
    members.catch_up()
    assert members.users()["login bob"] == login and len(members[0].rig.node.users.get(b"bob").passwords) == 1


@pytest.mark.parametrize("deleting, changing", [(0, 2), (2, 0)])
def test_a_deletion_wins_over_a_change_on_the_other_side_of_the_beginning(members, deleting, changing):
    begin_without_telling_the_last(members)
    members.do(deleting, "ACL", "DELUSER", "bob")
    members.do(changing, "ACL", "SETUSER", "bob", ">three")
    members.catch_up()
    assert "login bob" not in members.users()


def test_a_restart_during_the_beginning_keeps_an_edit_and_revives_nobody(members):
    begin_without_telling_the_last(members)
    members.restart(2, EVE)
    assert members[2].rig.node.is_holding_clients
    members.catch_up()
    assert not {"login bob", "login eve"} & members.users().keys()


def test_it_outlasts_the_directive_and_old_files(members):
    begin_without_telling_the_last(members)
    members.catch_up()
    members.lose(2)
    members.restart(2, BOB, EVE, cluster_shared_users="no")
    assert "login eve" not in members.users()


@pytest.mark.parametrize("members", [OLDEST, NEWEST], indirect=True)
def test_a_member_from_a_backup_adds_and_removes_nobody(members):
    members.share(BOB)
    before = members.users()
    members[0].files.clear()
    members.restart(0, EVE)
    assert members.users() == before


@pytest.mark.parametrize("commands", [
    ["ACL SETUSER bob >three"], ["MULTI", "ACL SETUSER bob >three", "EXEC"]])
@pytest.mark.parametrize("times_out", [False, True])
def test_a_node_that_has_missed_a_deletion_does_not_write_the_old_login_again(members, commands, times_out):
    members.share(BOB)
    members.hold(0, 2)
    members.hold(1, 2)
    members.do(0, "ACL", "DELUSER", "bob")
    members.new_client(2).pipeline(*commands)
    if times_out:
        members.settle()
    members.let_go()
    members.settle()
    assert sum(rule.startswith("#") for rule in members.users().get("login bob", ())) == (not times_out)


def test_equal_levels_are_shared_and_others_stay_until_they_are_set(members):
    own = [f"bob READ ONE eve TIMEOUT {ms}" for ms in (1, 2, 3)]
    for number, text in enumerate(own):
        members.restart(number, BOB, user_consistency=text)
    assert not members.upgrade() and members.users() and members.levels() == own
    members[2].files.clear()
    members.restart(2)
    assert members.levels() == [*own[:2], "bob READ ONE"]
    members.do(2, "CONFIG", "SET", "user-consistency", "bob")
    assert members.levels() == ["eve TIMEOUT 1", "eve TIMEOUT 2", ""]
    members.do(2, "CONFIG", "SET", "user-consistency", "")
    assert members.levels() == [""] * 3
    members.do(1, "CONFIG", "SET", "user-consistency", "eve WRITE ALL")
    assert members.levels() == ["eve WRITE ALL"] * 3


def test_a_shared_level_beyond_a_nodes_own_directive_does_not_block_its_settings(members):
    members.share()
    members.restart(2, replication_factor=1)
    members.do(0, "CONFIG", "SET", "user-consistency", "default READ THREE")
    assert members.levels() == ["default READ THREE"] * 3
    assert members.new_client(2).run("CONFIG", "SET", "timeout", "5") == b"OK"


@pytest.mark.parametrize("words", [
    [], [b"ASK", b"1"], [b"OFFER", b"[true]"], [b"BEGUN", b"{"], [b"BEGUN", b"[true, {}, {}, null]"],
    [b"BEGUN", b'[true, {"levels bob": [1, ["READ"]]}, {}, [{}, 1, 1]]']])
def test_a_damaged_message_changes_nothing(members, words):
    sharing = members[0].rig.node.others.user_sharing
    with pytest.raises(ValueError):
        sharing.receive(1, words)
    assert sharing.state == "no"
