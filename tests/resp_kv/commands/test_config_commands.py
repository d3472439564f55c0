from tests.resp_kv.commands.replies import fields, run_all


def test_get(rig):
    assert rig.run("CONFIG", "GET", "maxclients") == [b"maxclients", b"10000"]
    assert rig.run("CONFIG", "GET", "nosuch") == []
    assert rig.run("CONFIG", "GET", "save") == [b"save", b""]
    assert rig.run("CONFIG", "GET", "appendonly") == [b"appendonly", b"yes"]
    rig.run("HELLO", "3")
    assert rig.run("CONFIG", "GET", "MAXCLIENTS") == {b"MAXCLIENTS": b"10000"}


def test_get_many_patterns_shows_each_directive_once(rig):
    reply = rig.run("CONFIG", "GET", "maxclient*", "max*s", "timeout")
    names = reply[::2]
    assert {b"maxclients", b"timeout"} <= set(names)
    assert len(names) == len(set(names))


def test_directives_that_only_redis_has(rig):
    """Clients that set them go on; those with another name here are these."""
    assert rig.run("CONFIG", "GET", "repl-timeout") == []
    assert rig.run("CONFIG", "SET", "repl-timeout", "30", "lua-time-limit", "70") == b"OK"
    assert rig.run("CONFIG", "GET", "repl-timeout") == [b"repl-timeout", b"30"]
    assert rig.run("CONFIG", "GET", "repl-time*") == [b"repl-timeout", b"30"]
    assert rig.run("CONFIG", "GET", "busy-reply-threshold") == [b"busy-reply-threshold", b"70"]
    assert rig.run("CONFIG", "GET", "lua-time-limit") == [b"lua-time-limit", b"70"]


def test_resetstat(rig):
    run_all(rig, "GET a", "NOSUCH", "CONFIG RESETSTAT")
    text = rig.run("INFO", "stats", "commandstats", "errorstats")
    shown = fields(text)
    assert shown["keyspace_misses"] == "0"
    assert shown["total_error_replies"] == "0"
    assert [name for name in shown if name.startswith(("cmdstat_", "errorstat_"))] == [
        "cmdstat_config|resetstat"]


def test_help(rig):
    assert b"GET <parameter> [<parameter> ...]" in rig.run("CONFIG", "HELP")
    assert b"SET <parameter> <value> [<parameter> <value> ...]" in rig.run("CONFIG", "HELP")
