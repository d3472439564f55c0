"""An import that is repeated with --delete, and the way back to an older Redis."""

import json

import pytest
import redis

from resp_kv.cli.transfer.importing import import_from
from resp_kv.cli.transfer.loading import import_file
from tests.e2e.following.harness import real, url
from tests.e2e.moving_in.sources import EVERYWHERE, observed

LIBRARY = "#!lua name={0}\nredis.register_function('{0}', function() return 7 end)"


@pytest.mark.parametrize("is_file", [False, True])
def test_delete_removes_what_the_source_no_longer_has(is_file, node, tmp_path, capsys):
    def imported(target, database=None, **options):
        source.save()
        origin = str(tmp_path / "source" / "dump.rdb") if is_file else source.url
        (import_file if is_file else import_from)(origin, target, database, as_json=True, **options)
        return json.loads(capsys.readouterr().out)

    client = node.client()
    client.function_flush()
    with real(tmp_path / "source") as source:
        source.mset({"kept": 1, "finished": 2, b"\xff\0": 3})
        source.move(b"\xff\0", 3)
        for name in "kept", "dropped":
            source.function_load(LIBRARY.format(name))
        imported(url(node))
        source.delete("finished")
        source.function_delete("dropped")
        redis.Redis(port=source.port, db=3).flushdb()
        assert "deleted" not in imported(url(node), merge=True) and client.exists("finished")
        assert imported(url(node), 0, delete=True)["deleted"] == 1
        assert node.client(db=3).dbsize() == 1 and len(client.function_list()) == 2
        assert imported(url(node), delete=True, all_databases=True)["deleted"] == 1
        assert observed(node.port) == observed(source.port) and len(client.function_list()) == 1


def test_a_key_stays_if_the_source_does_not_tell_whether_it_has_it(node, tmp_path):
    node.client().mset({"app:gone": 1, "hidden": 2})
    with real(tmp_path / "source") as source:
        source.set("app:kept", 1)
        source.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all")
        import_from(f"redis://app:secret@127.0.0.1:{source.port}", url(node), delete=True)
    assert sorted(node.client().keys()) == [b"app:kept", b"hidden"]


@pytest.mark.parametrize("server", [None, pytest.param("redis-6.2", marks=pytest.mark.long)])
def test_the_way_back_with_every_type(server, node, tmp_path):
    """The machine's own Redis is 7.0 on Debian 12."""
    client = node.client(protocol=2)
    client.function_flush()
    for command in EVERYWHERE:
        client.execute_command(*command)
    client.rpush("large", *range(5000))
    with real(tmp_path / "old", server=server) as old:
        old.set("deleted since the move", 1)
        import_from(url(node), old.url, delete=True)
        assert observed(old.port) == observed(node.port)
