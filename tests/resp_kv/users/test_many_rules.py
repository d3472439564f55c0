"""A user with thousands of rules costs in proportion to them, and means what the rules say."""

import sys

import pytest

RULES = {
    "keys": lambda number: f"~key:{number}:*",
    "channels": lambda number: f"&channel:{number}:*",
    "selectors": lambda number: f"(~key:{number}:* +get)",
    "first words": lambda number: f"+select|{number}",
    "absent commands": lambda number: f"+bf.command{number}",
    "passwords": lambda number: f">password{number}",
}


def lines_run(work):
    """Return how many lines of Python a function runs."""
    count, before = 0, sys.gettrace()

    def trace(frame, event, _):
        nonlocal count
        count += 1
        return trace

    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(before)
    return count


class Counted(bytes):
    """Counts its comparisons, which a search in a list makes without a line of Python."""

    comparisons = 0
    __hash__ = bytes.__hash__

    def __eq__(self, other):
        Counted.comparisons += 1
        return bytes.__eq__(self, other)

    def __getitem__(self, at):
        return Counted(bytes.__getitem__(self, at))


@pytest.mark.parametrize("kind", RULES)
def test_twice_the_rules_take_twice_the_work(rig, kind):
    def work(count):
        name = f"user{count}"
        assert rig.run("ACL", "SETUSER", name, *map(RULES[kind], range(count))) == b"OK"
        rig.run("ACL", "GETUSER", name)
        rig.run("ACL", "LIST")
        rig.run("ACL", "DELUSER", name)

    assert lines_run(lambda: work(600)) < 2.1 * lines_run(lambda: work(300))


@pytest.mark.parametrize("form", [b"&%d", b"#%064x"])
def test_a_channel_or_password_is_not_compared_with_the_earlier_ones(rig, form):
    Counted.comparisons = 0
    rig.node.users.change(b"many", [Counted(form % number) for number in range(1000)])
    assert 1000 < Counted.comparisons < 30 * 1000


def test_the_check_of_a_command_runs_no_python_for_each_selector(rig):
    rig.run("ACL", "SETUSER", "many", *map(RULES["selectors"], range(1000)))
    assert rig.run("ACL", "DRYRUN", "many", "GET", "key:999:a") == b"OK"
    assert lines_run(lambda: rig.run("ACL", "DRYRUN", "many", "GET", "other")) < 1000


def test_repeated_rules_merge_after_a_copy_and_start_anew_after_a_reset(rig):
    rig.run("ACL", "SETUSER", "ann", "%R~a", "~b", "&c", "+select|1", "+config|get", "+get", "(~d +set)")
    rig.run("ACL", "SETUSER", "ann", "%W~a", "&c", "&e", "-config", "+select|2", "+select|1")
    assert rig.run("ACL", "LIST")[0].endswith(
        b" ~a ~b resetchannels &c &e -@all +get -config +select|2 +select|1 (~d resetchannels -@all +set)")
    rig.run("ACL", "SETUSER", "ann", "resetkeys", "%R~b", "resetchannels", "&e", "-select", "clearselectors")
    assert rig.run("ACL", "LIST")[0].endswith(b" %R~b resetchannels &e -@all +get -config -select")


def test_a_load_walks_the_connections_once(rig):
    text = b"".join(b"user u%d on nopass\n" % number for number in range(200))
    rig.node.users.load(text)
    alone = lines_run(lambda: rig.node.users.load(text))
    for _ in range(100):
        rig.new_client()
    assert lines_run(lambda: rig.node.users.load(text)) < alone + 100 * 100
