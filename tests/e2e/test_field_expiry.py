"""Field deadlines in a real server: they outlast a restart, and expired fields go although nobody asks."""

import redis

from tests.e2e.two_servers import TIMEOUT_S, resp_kv_server


def test_fields_expire_by_themselves_after_a_restart(tmp_path):
    fields = [f"f{number}" for number in range(1000)]
    with resp_kv_server(tmp_path) as port, redis.Redis(port=port) as client:
        client.hset("h", mapping=dict.fromkeys([*fields, "later", "lasting"], 1))
        client.execute_command("HEXPIRE", "h", 3600, "FIELDS", 1, "later")
        client.execute_command("HPEXPIRE", "h", 300, "FIELDS", len(fields), *fields)
    events = "--notify-keyspace-events", "Kgh"
    with resp_kv_server(tmp_path, *events) as port, redis.Redis(port=port) as client:
        with client.pubsub() as listener:
            listener.subscribe("__keyspace@0__:last")
            assert listener.get_message(timeout=TIMEOUT_S)["type"] == "subscribe"
            client.execute_command("HSETEX", "last", "PX", 400, "FIELDS", 1, "a", 1)
            assert [listener.get_message(timeout=TIMEOUT_S)["data"] for _ in range(4)] == [
                b"hset", b"hexpire", b"hexpired", b"del"]
        assert client.hgetall("h") == {b"later": b"1", b"lasting": b"1"}
        assert 3000 < client.execute_command("HTTL", "h", "FIELDS", 1, "later")[0] <= 3600
