"""Subscriptions and tracked reads miss nothing, although only their own nodes are sent anything."""

import pytest

from resp_kv.member.interest.registrations import REVIEW_MS
from tests.sim.costs.cluster import simulated
from tests.sim.listeners.canaries import CANARIES

pytestmark = pytest.mark.slow

K_CHANGED, ALL_CHANGED = [b"invalidate", [b"k"]], [b"invalidate", None]
TRACK = "CLIENT", "TRACKING", "on"


def texts(client):
    return [message[-1] for message in client.messages]


def client_at(cluster, node, *commands, database=0):
    client = cluster.connect(node, database)
    client.pipeline(("HELLO", 3), *commands)
    return client


def outsiders(cluster, database=0):
    return sorted(set(range(len(cluster.machines))) - set(cluster.replicas_of("k", database)))


def both_ways(node, others):
    return [pair for other in others for pair in ((node, other), (other, node))]


# -- subscriptions ----------------------------------------------------------------------------

def test_distant_subscriptions_share_a_round_trip_and_hold_when_they_are_confirmed():
    with simulated("abc", 300) as cluster:
        publisher = cluster.connect(1)
        publisher.call("PUBLISH", "c199", "before")
        client = client_at(cluster, 0, *[("SUBSCRIBE", f"c{number}") for number in range(200)])
        assert (client.round_trips, publisher.call("PUBLISH", "c199", "first")) == (1, 1)
        for keyed in ([], [("INCR", "k")]):
            client.pipeline(("UNSUBSCRIBE", "d"), ("MULTI",), *keyed, ("SUBSCRIBE", "d"), ("EXEC",))
            assert publisher.call("PUBLISH", "d", "queued") == 1
            cluster.wait_ms(200)
        assert texts(client) == [b"first", b"queued", b"queued"]


def test_a_frozen_node_delays_one_confirmation_and_publishes_in_order_when_it_wakes():
    with simulated("aaa") as cluster:
        client, publisher = client_at(cluster, 0, ("SUBSCRIBE", "old")), cluster.connect(1)
        cluster.machines[1].pause(2000)
        publisher.ask([("PUBLISH", "new", 1), ("PUBLISH", "old", 2), ("PUBLISH", "newer", 3)], None)
        client.call("SUBSCRIBE", "new")
        client.call("SUBSCRIBE", "newer")
        assert client.took_ms < 10
        cluster.wait_ms(1500)
        assert texts(client) == [b"1", b"2", b"3"]


@pytest.mark.parametrize("break_ms", [100, 60_000])
def test_a_node_that_was_cut_off_sends_what_it_has_published_since_the_subscription(break_ms):
    with simulated("aaaa", replication=3, break_ms=(break_ms, break_ms)) as cluster:
        leader, [node] = cluster.replicas_of("k")[0], outsiders(cluster)
        publisher, client = cluster.connect(leader), client_at(cluster, node, ("SUBSCRIBE", "old"))
        for one in (publisher, client):
            one.call("CONFIG", "SET", "notify-keyspace-events", "K$x")
        cluster.network.block(pairs := both_ways(node, cluster.replicas_of("k")), 1)
        publisher.call("PUBLISH", "new", "before")
        cluster.wait_ms(1000)
        client.pipeline(("SUBSCRIBE", "new"), ("PSUBSCRIBE", "__key*"))
        publisher.call("PUBLISH", "new", "plain")
        follower = cluster.connect(cluster.replicas_of("k")[1])
        follower.call("EVAL", "redis.call('PUBLISH', 'new', 'lua')", 1, "k")
        publisher.call("SET", "k", "1", "PX", 10)
        cluster.wait_ms(200)
        cluster.network.block(pairs, -1)
        cluster.wait_ms(500)
        assert [text for text in texts(client) if text != b"expired"] == [b"plain", b"lua", b"set"]
        assert texts(client).count(b"expired") == 1


def test_a_node_that_freezes_while_it_is_cut_off_keeps_the_order_of_a_channel():
    with simulated("aaa", break_ms=(60_000, 60_000)) as cluster:
        client, publisher = client_at(cluster, 0, ("SUBSCRIBE", "old")), cluster.connect(1)
        cluster.network.block([(0, 1)], 1)
        client.call("SUBSCRIBE", "new")
        publisher.call("PUBLISH", "new", 1)
        cluster.machines[1].pause(1000)
        publisher.call("PUBLISH", "new", 2)
        cluster.network.block([(0, 1)], -1)
        cluster.wait_ms(50)
        assert texts(client) == [b"1", b"2"]


@pytest.mark.parametrize("ahead_ms", [-150, 0, 150])
def test_a_stalled_connection_loses_no_message_of_a_client_that_awaits_no_confirmation(ahead_ms):
    with simulated("aaa", break_ms=(60_000, 60_000)) as cluster:
        cluster.machines[0].offset_ms += ahead_ms
        cluster.wait_ms(8000)
        client, publisher = client_at(cluster, 0, ("SUBSCRIBE", "old")), cluster.connect(1)
        cluster.network.block([(0, 1)], 1)
        publisher.call("PUBLISH", "result", "before")
        client.ask([("SUBSCRIBE", "result")], None)
        cluster.wait_ms(5)
        publisher.call("PUBLISH", "result", "after")
        cluster.wait_ms(200)
        cluster.network.block([(0, 1)], -1)
        cluster.wait_ms(100)
        assert texts(client) == [b"after"]


@pytest.mark.parametrize("publishing", [
    lambda *words: [("PUBLISH", *words)],
    lambda *words: [("MULTI",), ("SET", "k", 1), ("PUBLISH", *words), ("EXEC",)]], ids=["plain", "celery"])
def test_a_reply_that_overtakes_the_news_of_its_subscription_arrives_and_no_earlier_message(publishing):
    with simulated("aaa", break_ms=(60_000, 60_000), offset_ms=100) as cluster:
        leader, node, _ = cluster.replicas_of("k", 1)
        client = client_at(cluster, node, ("SUBSCRIBE", "old"))
        publisher = client_at(cluster, leader, ("INCR", "k"), database=1)
        for idle_ms in (0, 20_000):
            cluster.wait_ms(idle_ms)
            publisher.call("INCR", "k")
            cluster.network.block([(node, leader)], 1)
            for channel in ("past", "stream"):
                publisher.pipeline(*publishing(channel, "before"))
            client.ask([("SUBSCRIBE", channel) for channel in ("past", "stream", "result")], None)
            cluster.wait_ms(2)
            for channel in ("stream", "old", "result"):
                publisher.pipeline(*publishing(channel, channel))
            cluster.network.block([(node, leader)], -1)
            cluster.wait_ms(20)
            client.pipeline(*[("UNSUBSCRIBE", channel) for channel in ("past", "stream", "result")])
        assert texts(client) == [b"old", b"result"] * 2


def test_a_restarted_node_publishes_and_subscribes_before_it_has_met_the_others():
    with simulated("abc", 300) as cluster:
        old = client_at(cluster, 0, ("SUBSCRIBE", "c"))
        cluster.machines[1].crash(False)
        cluster.wait_ms(1000)
        cluster.machines[1].start()
        new = client_at(cluster, 1, ("PUBLISH", "c", "from it"), ("SUBSCRIBE", "d"))
        old.call("PUBLISH", "d", "to it")
        cluster.wait_ms(1000)
        assert (texts(old), texts(new)) == ([b"from it"], [b"to it"])


# -- tracking ---------------------------------------------------------------------------------

READS = [
    [TRACK, ("MGET", "j", "k")],
    [(*TRACK, "OPTIN"), ("CLIENT", "CACHING", "yes"), ("GET", "k")],
    [(*TRACK, "OPTOUT"), ("MULTI",), ("GET", "k"), ("EXEC",)],
    [("MULTI",), TRACK, ("GET", "k"), ("EXEC",)],
    [TRACK, ("EVAL", "return redis.call('GET', 'k')", 1, "{k}declared")],
    [(*TRACK, "BCAST", "PREFIX", "k")],
    [("MULTI",), (*TRACK, "BCAST"), ("EXEC",)],
]


@pytest.mark.parametrize("database", [0, 1])
def test_each_way_to_read_registers_first_and_is_told_once(database):
    with simulated("aaaaa", replication=3, partitions=16) as cluster:
        node, other = outsiders(cluster, database)
        writer = cluster.connect(other, database)
        for commands in READS:
            writer.call("INCR", "k")
            cluster.wait_ms(20)
            client = client_at(cluster, node, *commands, database=database)
            writer.call("INCR", "k")
            cluster.wait_ms(600)
            assert client.messages == [K_CHANGED], commands
            client.close()
            cluster.wait_ms(200)
            assert not cluster.machines[node].node.member.registrations.entries


@pytest.mark.parametrize("database", [0, 1])
def test_a_script_that_selects_another_database_leaves_no_stale_copy(monkeypatch, database):
    """Only a leader of release 0.6.0 lets it leave its partition."""
    monkeypatch.setattr("resp_kv.commands.scripts.run.check_together", lambda *_: None)
    script = "EVAL", f"redis.call('SELECT', {database}) return redis.call('GET', 'k')", 1, "k"
    with simulated("aaaaa", replication=3, partitions=16) as cluster:
        node, other = outsiders(cluster, database)
        client = client_at(cluster, node, TRACK, script, database=1 - database)
        cluster.wait_ms(10)
        assert client.messages == [K_CHANGED]
        client.call(*script)
        cluster.wait_ms(2 * REVIEW_MS + 200)
        assert client.messages == [K_CHANGED]
        cluster.connect(other, database).call("INCR", "k")
        cluster.wait_ms(600)
        assert client.messages == [K_CHANGED] * 2


@pytest.mark.parametrize("canary", ["", "unregistered"])
def test_no_write_falls_between_a_read_and_its_registration(canary):
    with CANARIES[canary](), simulated("aaaa", replication=3) as cluster:
        client = client_at(cluster, *outsiders(cluster), TRACK)
        writer = cluster.connect(cluster.replicas_of("k")[0])
        assert client.call("GET", "k") is None
        writer.call("SET", "k", "1")
        cluster.wait_ms(1000)
        assert client.messages == ([] if canary else [K_CHANGED])


def test_a_distant_pipeline_registers_all_its_partitions_in_one_round_trip():
    with simulated("abc", 300, partitions=16) as cluster:
        client = client_at(cluster, 0, TRACK, ("KV.CONSISTENCY", "READ", "ONE"))
        for round_trips in (1, 0):
            client.pipeline(*[("GET", number) for number in range(100)])
            assert client.round_trips == round_trips


def test_a_registration_lasts_as_long_as_a_copy():
    with simulated("aaaa", replication=3) as cluster:
        client = client_at(cluster, *outsiders(cluster), TRACK, ("GET", "k"), TRACK)
        writer = cluster.connect(cluster.replicas_of("k")[0])
        for frames in (3, 0):
            cluster.wait_ms(2 * REVIEW_MS + 200)
            with cluster.counting() as traffic:
                writer.call("SET", "k", "1")
                cluster.wait_ms(15)
            assert (traffic.frame_count(kinds="B"), client.messages) == (frames, [K_CHANGED])


@pytest.mark.parametrize("is_written", [False, True])
def test_a_replica_that_confirms_late_invalidates_all_keys_if_it_has_withheld_a_change(is_written):
    with simulated("aaaa", replication=3, break_ms=(60_000, 60_000)) as cluster:
        [node], replicas = outsiders(cluster), cluster.replicas_of("k")
        client = client_at(cluster, node, TRACK)
        cluster.network.block(pairs := both_ways(node, replicas[-1:]), 1)
        client.call("GET", "k")
        if is_written:
            cluster.connect(replicas[0]).call("SET", "k", "1")
        cluster.wait_ms(50)
        cluster.network.block(pairs, -1)
        cluster.wait_ms(50)
        assert client.messages == [K_CHANGED, ALL_CHANGED] * is_written


@pytest.mark.parametrize("canary", ["", "no-moves"])
def test_a_copy_is_invalidated_after_all_its_replicas_have_changed(canary):
    with CANARIES[canary](), simulated("aaa", replication=1) as cluster:
        node, heir = outsiders(cluster)
        client = client_at(cluster, node, TRACK, ("GET", "k"))
        cluster.moves.wish(((heir,),) * cluster.partitions)
        cluster.wait_until(lambda: list(cluster.replicas_of("k")) == [heir] and cluster.moves.is_settled())
        cluster.connect(heir).call("SET", "k", "1")
        cluster.wait_ms(50)
        assert client.messages == ([] if canary else [K_CHANGED])


@pytest.mark.parametrize("dcs", ["aab", "aaabb"])
def test_a_deadline_that_only_distant_replicas_reach_invalidates_nothing(dcs):
    with simulated(dcs, 200) as cluster:
        cluster.moves.wish((tuple(range(len(dcs))),) * cluster.partitions)
        cluster.wait_until(lambda: cluster.replicas_of("k", 1)[0] == 0 and cluster.moves.is_settled())
        writer = client_at(cluster, 0, ("INCR", "k"), database=1)
        clients = [client_at(cluster, node, (*TRACK, "BCAST")) for node in (0, len(dcs) - 1)]
        for command, told in [(("SET", "k", 2), [K_CHANGED]), (("PERSIST", "k"), [K_CHANGED]),
                              (("INCR", "k"), [K_CHANGED] * 2), (("FLUSHDB",), [ALL_CHANGED])]:
            writer.call("SET", "k", 1, "PX", 1000)
            cluster.wait_ms(985)
            for client in clients:
                client.messages.clear()
            writer.call(*command)
            cluster.wait_ms(1000)
            assert [client.messages for client in clients] == [told] * 2, command
