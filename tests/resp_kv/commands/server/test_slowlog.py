import pytest

from tests.resp_kv.commands.replies import run_all


def test_everything_is_slow_at_zero(rig):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0")
    run_all(rig, "CLIENT SETNAME me", "SET a 1")
    newest, named, *_ = rig.run("SLOWLOG", "GET")
    assert newest[3:] == [[b"SET", b"a", b"1"], b"127.0.0.1:5000", b"me"]
    assert newest[1] == rig.node.now_ms // 1000
    assert isinstance(newest[2], int)
    assert newest[0] == named[0] + 1


def test_off_and_limit(rig):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "-1")
    rig.run("SET", "a", "1")
    rig.run("SLOWLOG", "RESET")
    assert rig.run("SLOWLOG", "LEN") == 0
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "3")
    for _ in range(5):
        rig.run("PING")
    assert rig.run("SLOWLOG", "LEN") == 3
    assert rig.run("SLOWLOG", "RESET") == b"OK"
    assert rig.run("SLOWLOG", "LEN") == 1           # the RESET itself


def test_ten_unless_told(rig):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0")
    for _ in range(15):
        rig.run("PING")
    assert len(rig.run("SLOWLOG", "GET")) == 10
    assert len(rig.run("SLOWLOG", "GET", "3")) == 3
    assert len(rig.run("SLOWLOG", "GET", "-1")) > 15
    assert rig.run("SLOWLOG", "GET", "0") == []


def test_long_commands_are_shortened(rig):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0")
    rig.run("SET", "a", "x" * 200)
    assert rig.run("SLOWLOG", "GET", "1")[0][3][2] == b"x" * 128 + b"... (72 more bytes)"
    rig.run("DEL", *(f"key:{i}" for i in range(40)))
    args = rig.run("SLOWLOG", "GET", "1")[0][3]
    assert len(args) == 32
    assert args[-1] == b"... (10 more arguments)"


@pytest.mark.parametrize(("command", "shown"), [
    ("AUTH secret", "AUTH (redacted)"),
    ("auth default secret", "auth (redacted) (redacted)"),
    ("HELLO 2 SETNAME auth AUTH default secret", "HELLO 2 SETNAME auth AUTH (redacted) (redacted)"),
    ("HELLO 2 AUTH", "HELLO 2 AUTH"),
    ("CONFIG SET timeout 0 RequirePass secret", "CONFIG SET timeout 0 RequirePass (redacted)"),
    ("CONFIG SET timeout requirepass secret 0", "CONFIG SET timeout requirepass (redacted) 0"),
    ("CONFIG SET masterauth secret", "CONFIG SET masterauth (redacted)"),
    ("CONFIG GET requirepass", "CONFIG GET requirepass"),
    ("ACL SETUSER bob on >secret", "ACL SETUSER (redacted) (redacted) (redacted)"),
    ("ACL DRYRUN default AUTH secret", "ACL DRYRUN (redacted) (redacted) (redacted)"),
])
def test_passwords_are_not_shown(rig, command, shown):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0")
    rig.run(*command.split())
    rig.run("AUTH", "secret")                       # in case there is a password now
    entries = [b" ".join(entry[3]).decode() for entry in rig.run("SLOWLOG", "GET")]
    assert shown in entries
    assert "secret" not in " ".join(entries)


def test_exec_itself_is_not_noted(rig):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0")
    run_all(rig, "MULTI", "PING", "EXEC")
    assert [b"EXEC"] not in [entry[3] for entry in rig.run("SLOWLOG", "GET")]


def test_the_commands_of_a_transaction_are_noted_when_they_run(rig):
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", "0")
    run_all(rig, "MULTI", "SET a 1", "DISCARD", "MULTI", "SET a 2", "EXEC")
    noted = [entry[3] for entry in rig.run("SLOWLOG", "GET")]
    assert [b"SET", b"a", b"1"] not in noted
    assert noted.count([b"SET", b"a", b"2"]) == 1


def note_long(rig, name, usec=500_000):
    rig.node.slowlog.note(rig.node.now_ms // 1000, usec, [name], None)


def note_waiters(rig, count):
    for _ in range(count):
        rig.node.slowlog.note(rig.node.now_ms // 1000, 600_000, [b"waiter"], None, run_usec=20)


def logged(rig):
    """Return the names in the log, after checking what clients expect of any slow log."""
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", 10**9)
    entries = rig.run("SLOWLOG", "GET", -1)
    ids = [entry[0] for entry in entries]
    assert ids == sorted(set(ids), reverse=True) and ids[0] == rig.node.slowlog.next_id - 1
    assert len(ids) == rig.run("SLOWLOG", "LEN") <= rig.config.get("slowlog-max-len")
    return [entry[3][0] for entry in entries]


@pytest.mark.parametrize("length", [2, 3, 128, 200])
def test_a_long_command_outlasts_those_that_waited(rig, length):
    rig.run("CONFIG", "SET", "slowlog-max-len", length, "slowlog-log-slower-than", 10**9)
    note_long(rig, b"cause")
    for _ in range(100):
        note_waiters(rig, 10)
        note_long(rig, b"preempted", 15_000)
    assert logged(rig)[-1] == b"cause"


def test_a_cause_that_looks_like_a_waiter_stays_too(rig):
    rig.node.slowlog.note(rig.node.now_ms // 1000, 500_000, [b"EXEC"], None, run_usec=20)
    note_waiters(rig, 1000)
    assert logged(rig) == [b"waiter"] * 127 + [b"EXEC"]


def test_old_causes_make_room(rig):
    for _ in range(200):
        note_long(rig, b"old", 5_000_000)
    note_waiters(rig, 300)
    assert logged(rig) == [b"waiter"] * 64 + [b"old"] * 64
    rig.advance(600_000)
    note_long(rig, b"new", 50_000)
    note_waiters(rig, 300)
    assert b"new" in logged(rig)
    rig.run("CONFIG", "SET", "slowlog-max-len", 4)
    note_waiters(rig, 1)
    assert logged(rig) == [b"waiter"] * 3 + [b"new"]
    rig.advance(3_601_000)
    note_waiters(rig, 2)
    assert logged(rig) == [b"waiter"] * 4


def test_without_waiters_the_oldest_entry_goes_first(rig):
    note_long(rig, b"cause")
    note_waiters(rig, 300)
    names = [b"%d" % number for number in range(129)]
    for name in names:
        note_long(rig, name, 20_000)
    assert logged(rig) == names[:0:-1]
