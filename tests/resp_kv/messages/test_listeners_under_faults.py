"""What tracking clients and subscribers to `expired` are told when connections, clocks and leaders fail."""

from dataclasses import replace

import pytest

from cluster.timing.timers import EXPIRY_VOTES
from tests.cluster.topology import document_of
from tests.resp_kv.messages.relayed import Relayed, heard
from tests.resp_kv.messages.test_tracking_on_a_cluster import invalidated, told, tracker

LEADER, FOLLOWER, OTHER, SPARE = EVERY_NODE = range(4)
REPLICAS = range(3)
SPREAD = "SELECT 9"


@pytest.fixture
def nodes(tmp_path):
    made = Relayed(tmp_path, len(EVERY_NODE), REPLICAS)
    yield made
    made.close()


def expire(nodes, ms, numbers=EVERY_NODE):
    """Let time pass, and these nodes look for expired keys."""
    for _ in range(ms // 50):
        nodes.pass_ms(50)
        for number in numbers:
            nodes[number].rig.expire_keys()
        nodes.run()


def set_clock(node, by_ms):
    node.clock.now_ms += by_ms
    node.rig.node.now_ms += by_ms


def break_links(nodes, pairs):
    nodes.cut |= set(pairs)
    for pair in pairs:
        nodes.disconnect(*pair)
    nodes.run()


def mend_links(nodes):
    pairs, nodes.cut = sorted(nodes.cut), set()
    for pair in pairs:
        nodes.connect(*pair)
    nodes.run()


def drop_messages(nodes, sender):
    """Deliver the messages that were held, except for those of a node that has frozen."""
    nodes.messages = [message for message in nodes.messages if message[0] != sender]
    nodes.holds_messages = False


def copy_after(nodes, client, ms):
    """Return the copy of a client that reads `k`, and does so again whenever it is told to."""
    copy = client.run("GET", "k")
    for _ in range(ms // 50):
        expire(nodes, 50)
        if invalidated(heard(client)):
            copy = client.run("GET", "k")
    return copy


# -- tracking ---------------------------------------------------------------------------------

@pytest.mark.parametrize("pairs", [[(SPARE, one) for one in REPLICAS], [(one, SPARE) for one in REPLICAS]])
def test_all_keys_are_invalidated_when_connections_of_one_direction_break_and_return(nodes, pairs):
    client = tracker(nodes, SPARE)
    break_links(nodes, pairs)
    assert None in told(nodes, client)
    mend_links(nodes)
    assert None in told(nodes, client)


@pytest.mark.parametrize("is_noticed", [False, True])
def test_a_client_that_began_while_a_connection_was_down_is_told_when_it_returns(nodes, is_noticed):
    nodes.cut = {(SPARE, OTHER), (OTHER, SPARE)}
    break_links(nodes, sorted(nodes.cut) * is_noticed)
    client = tracker(nodes, SPARE)
    mend_links(nodes)
    assert None in told(nodes, client)


def test_a_redirection_is_told_of_all_keys_when_its_connection_returns(nodes):
    """Its own node may have noticed the break before the last invalidation was lost."""
    inbox = nodes.new_client(OTHER)
    inbox.run("HELLO", "3")
    client_id = nodes[OTHER].rig.node.client_id_base + 1
    nodes[OTHER].rig.node.clients[client_id] = inbox.connection
    tracker(nodes, SPARE, "REDIRECT", client_id)
    nodes.cut = {(OTHER, SPARE)}
    nodes.connect(SPARE, OTHER)
    assert told(nodes, inbox) == [None]


@pytest.mark.parametrize("database", ["SELECT 0", SPREAD])
def test_an_announcement_does_not_cover_the_next_write_in_flight(nodes, database):
    client, first, second = tracker(nodes, SPARE, "BCAST"), nodes.new_client(LEADER), nodes.new_client(LEADER)
    for writer in (first, second):
        writer.pipeline(database, "INCR k")
    told(nodes, client)
    first.run("INCR", "other")
    heard(client)
    nodes.hold(FOLLOWER, LEADER)
    nodes.hold(OTHER, LEADER)
    nodes.holds_messages = True
    assert first.send("INCR", "k") == second.send("INCR", "k") == b""
    nodes.let_go()
    announcement, _ = [message for message in nodes.messages if b"announced" in message[2]]
    nodes.deliver(*announcement)
    assert invalidated(heard(client)) == [[b"k"]]
    drop_messages(nodes, LEADER)
    assert told(nodes, client) == [[b"k"]]


def test_a_fast_clock_at_the_start_of_tracking_covers_no_later_write(nodes):
    nodes.clients[LEADER].run("SET", "k", "1")
    set_clock(nodes[SPARE], 400)
    nodes[SPARE].clock.stamp()
    client = tracker(nodes, SPARE, "BCAST")
    nodes.holds_messages = True
    nodes.clients[LEADER].run("SET", "k", "2")
    drop_messages(nodes, LEADER)
    assert told(nodes, client) == [[b"k"]]


def test_a_write_that_reaches_a_replica_late_is_told_again_in_a_spread_database(nodes):
    """That replica and a fallback may have served the old value after the announcement."""
    client = tracker(nodes, SPARE, "BCAST")
    nodes.clients[LEADER].pipeline(SPREAD, "INCR k")
    nodes.hold(LEADER, OTHER)
    assert nodes.clients[LEADER].run_patiently("INCR", "k") == 2
    told(nodes, client)
    nodes.let_go()
    assert told(nodes, client) == [[b"k"]]


@pytest.mark.parametrize(("slow", "database"), [(LEADER, "SELECT 0"), (SPARE, SPREAD)])
def test_no_copy_of_an_expired_key_is_kept_from_a_slow_clock(nodes, slow, database):
    client = tracker(nodes, SPARE)
    client.pipeline(database, "SET k 1 PX 1000")
    set_clock(nodes[slow], -200)
    assert copy_after(nodes, client, 2000) is None


@pytest.mark.parametrize("is_first", [False, True])
def test_tracking_begins_between_the_expiry_at_the_replicas_and_at_a_slow_node(nodes, is_first):
    if not is_first:
        tracker(nodes, OTHER)
    nodes.clients[LEADER].pipeline(SPREAD, "SET k 1 PX 100")
    set_clock(nodes[SPARE], -300)
    expire(nodes, 150)
    client = tracker(nodes, SPARE)
    client.pipeline(SPREAD)
    assert copy_after(nodes, client, 1000) is None


def test_a_key_that_returns_when_a_clock_is_set_back_is_invalidated_again(nodes):
    client = tracker(nodes, SPARE)
    client.pipeline(SPREAD, "SET k 1 PX 100")
    expire(nodes, 150)
    for node in nodes:
        set_clock(node, -200)
    assert client.run("GET", "k") == b"1"
    assert copy_after(nodes, client, 1000) is None


def test_an_expiry_is_told_without_a_frozen_replica_and_again_when_that_wakes(nodes):
    client = tracker(nodes, SPARE, "BCAST", "NOLOOP")
    client.run("SET", "k", "1", "PX", "50")
    expire(nodes, 600, [LEADER, FOLLOWER, SPARE])
    assert invalidated(heard(client)) == [[b"k"]]
    expire(nodes, 50)
    assert invalidated(heard(client)) == [[b"k"]]


# -- `expired` --------------------------------------------------------------------------------

@pytest.fixture
def subscriber(nodes):
    client = nodes.new_client(SPARE)
    client.pipeline("CONFIG SET notify-keyspace-events Ex", "PSUBSCRIBE *")
    return client


def events(subscriber):
    return [message[-1] for message in heard(subscriber)]


def expire_without_the_spare(nodes):
    break_links(nodes, [pair for one in REPLICAS for pair in ((one, SPARE), (SPARE, one))])
    nodes.clients[LEADER].run("SET", "k", "1", "PX", "50")
    expire(nodes, 200)


def test_a_node_without_a_copy_hears_what_has_expired_while_it_was_cut_off(nodes, subscriber):
    nodes.clients[LEADER].run("SET", "earlier", "1", "PX", "50")
    expire(nodes, 100)
    expire_without_the_spare(nodes)
    mend_links(nodes)
    expire(nodes, 100)
    assert events(subscriber) == [b"earlier", b"k"]


def test_nothing_is_repeated_from_before_the_start_of_a_node(nodes, subscriber):
    expire_without_the_spare(nodes)
    nodes[SPARE].member.expiry_votes.on_joined()
    mend_links(nodes)
    assert events(subscriber) == []


def test_a_renewal_that_reaches_the_followers_after_the_old_deadline_is_no_expiry(nodes, subscriber):
    nodes.clients[LEADER].pipeline("SET s 1 PX 50", "HSET h f 1", "PEXPIRE h 50")
    for follower in (FOLLOWER, OTHER):
        set_clock(nodes[follower], 60)
    assert nodes.clients[LEADER].pipeline("PEXPIRE s 9000", "PEXPIRE h 9000") == [1, 1]
    expire(nodes, 100)
    assert events(subscriber) == []


def miss_a_renewal(nodes):
    """OTHER and FOLLOWER keep the first deadline of a key."""
    nodes.clients[LEADER].pipeline(SPREAD, "SET k 1 PX 100", "KV.CONSISTENCY WRITE ONE")
    nodes.cut = {(LEADER, FOLLOWER), (LEADER, OTHER)}
    assert nodes.clients[LEADER].run("SET", "k", "2") == b"OK"
    nodes.cut = set()


def test_the_vote_of_a_former_replica_makes_no_majority(nodes, subscriber):
    miss_a_renewal(nodes)
    moved = replace(document_of(nodes.document.members, [[LEADER, SPARE, OTHER]]), epoch=2)
    for node in nodes:
        node.whole.on_document(moved)
    expire(nodes, 200)
    assert events(subscriber) == []


def test_a_replica_that_may_have_lost_writes_reads_the_key_and_does_not_vote(nodes, subscriber):
    miss_a_renewal(nodes)
    nodes[FOLLOWER].coordinator.replica.set_refilling(0, True)
    expire(nodes, EXPIRY_VOTES.near_ms + 300)
    assert events(subscriber) == []
