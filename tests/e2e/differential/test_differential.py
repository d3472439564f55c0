"""The same random commands go to Redis 8.8, to one node and to three nodes, and get the same replies.
In every other round of episodes they also have to cause the same keyspace notifications.

    string_commands, collection_commands, other_commands   a generator for each command
    byte_strings   keys, fields and values that begin like our encodings, with sizes next to our limits
    episodes       single commands, pipelines, transactions and scripts; the settings of the cluster
    replies        what counts in a reply
    events         how notifications are heard, and which of them must keep their order
    rare_events    commands whose events have rules of their own, or that run in pieces
    exceptions     known differences, and commands without a generator
    comparison     runs an episode, and shrinks one that fails
    report         the commands of a failure as text

`make differential` runs other seeds, for as long as you like.
"""

from types import SimpleNamespace

import pytest

from resp_kv.commands.server.introspection import every_row
from resp_kv.commands.table import row_of
from tests.e2e.differential.comparison import Comparison
from tests.e2e.differential.episodes import KINDS, ROWS, SETTINGS, Episode, Setting
from tests.e2e.differential.events import CLASSES, Event, first_difference
from tests.e2e.differential.exceptions import NOT_GENERATED, REFUSED_DUMP
from tests.e2e.differential.other_commands import AllCommands, Fetched
from tests.e2e.differential.rare_events import commands_of, rare_steps, steps_across_slots
from tests.e2e.differential.servers import NO_REDIS, REDIS, running

SEED, ROUNDS, SAMPLE_ROUNDS = 1, 5, 2
EPISODES = ROUNDS * len(SETTINGS)
# Half of the settings, among which any three choices still meet.
SAMPLE = [setting for setting in SETTINGS if sum(setting) % 2]


@pytest.fixture(scope="module")
def episodes():
    return [Episode(SEED, number) for number in range(EPISODES)]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with running(tmp_path_factory.mktemp("differential")) as started:
        yield started


def test_every_command_is_generated_or_has_a_reason(episodes):
    made = AllCommands(SEED)
    rows = [row_of(words) for episode in episodes for step in episode.steps for words in step]
    rows += [row_of(made.made_by(*maker)) for maker in made.makers for _ in range(30)]
    generated = {row.name for row in rows if row is not None and not row.is_container}
    listed = {name for names in NOT_GENERATED.values() for name in names.split()}
    table = {row.name for row in every_row(ROWS) if not row.is_container}
    assert {name for name in table - generated - listed if name.partition("|")[0] not in listed} == set()
    assert listed & generated == set()
    assert listed - table <= {name.decode() for name, row in ROWS.items() if row.subcommands}


def test_the_sample_has_every_group_of_commands(episodes):
    sampled = [one for one in episodes[:SAMPLE_ROUNDS * len(SETTINGS)] if one.setting in SAMPLE]
    assert {group for one in sampled for group in one.topic} == set(KINDS)


def test_the_sample_of_a_spread_database_has_keys_of_one_slot_and_of_several(episodes):
    sampled = [one for one in episodes[:SAMPLE_ROUNDS * len(SETTINGS)]
               if one.setting in SAMPLE and not one.setting.is_whole]
    assert {one.made.has_one_slot for one in sampled} == {False, True}


def test_an_episode_depends_only_on_seed_and_number(episodes):
    assert Episode(SEED, 5).steps == episodes[5].steps != Episode(SEED + 1, 5).steps


def test_the_reference_is_redis(servers):
    if not REDIS.exists():
        pytest.skip(f"{NO_REDIS}, so three nodes are only compared with one")
    assert [server.name for server in servers] == ["Redis", "one node", "three nodes"]


@pytest.mark.parametrize(("setting", "rounds"), [
    *[(setting, SAMPLE_ROUNDS) for setting in SAMPLE],
    *[pytest.param(setting, ROUNDS, marks=pytest.mark.long) for setting in SETTINGS]], ids=str)
def test_replies_and_events_are_the_same(servers, episodes, setting, rounds):
    cluster, comparison = servers[-1], Comparison(servers)
    lease_reads, disk_reads = cluster.counter("lease_reads"), cluster.counter("cache_misses")
    for episode in episodes[:rounds * len(SETTINGS)]:
        if episode.setting == setting and (report := comparison.check(episode)):
            pytest.fail(report, pytrace=False)
    assert comparison.counts["events"] > 100
    assert cluster.counter("lease_reads") > lease_reads or not setting.has_leases
    assert cluster.counter("cache_misses") > disk_reads or not setting.is_cold


def test_the_name_of_a_client_is_the_same_at_whichever_node_a_step_runs(servers):
    episode = Episode(SEED, SETTINGS.index(Setting(False, True, False, False)))
    episode.steps = [[[b"PEXPIRETIME", b"key"], [b"client", b"SETNAME", b"name"]], [[b"CLIENT", b"GETNAME"]]]
    assert Comparison(servers).check(episode) is None
    assert len({servers[-1].link_for(step) for step in episode.steps}) == 2


@pytest.mark.parametrize("setting", [one for one in SETTINGS if not (one.at_leader or one.is_cold)], ids=str)
def test_a_deadline_of_a_long_string_ends_a_watch(servers, setting):
    """A leader does not keep so long a value among what a job has read."""
    episode = Episode(SEED, SETTINGS.index(setting))
    episode.steps = [[[b"APPEND", b"a", bytes(2 << 20)]],
                     commands_of("WATCH a; EXPIRE a 600; MULTI; STRLEN a; EXEC")]
    assert Comparison(servers).check(episode) is None


@pytest.mark.parametrize("last", [[b"DUMP", b"s"], [b"RESTORE", b"copy", b"0", Fetched(b"DUMP", b"s")]],
                         ids=["DUMP", "RESTORE"])
@pytest.mark.parametrize(("least_id", "is_emptied"), [("24-2", True), ("19-0", False)])
def test_only_a_dump_that_redis_refuses_ends_an_episode(servers, last, least_id, is_emptied):
    episode, comparison = Episode(SEED, 1), Comparison(servers)
    episode.steps = [commands_of(f"XADD s 20-2 f 1; XADD s 26-1 f 2; XDEL s 26-1; XTRIM s MINID {least_id}"),
                     [last]]
    assert comparison.check(episode) is None
    assert comparison.counts[REFUSED_DUMP] == (is_emptied and REDIS.exists())


def test_a_difference_is_found_and_shrunk(servers):
    """The cluster gets a lower limit for replies than the reference, which a long list exceeds."""
    episode = Episode(SEED, 1)
    cause = [[[b"RPUSH", b"long", *[bytes(1000)] * 1200]], [[b"LRANGE", b"long", b"0", b"-1"]]]
    episode.steps = [*episode.steps[:4], cause[0], *episode.steps[4:8], cause[1]]
    clients = [node.client() for node in servers[-1].nodes]
    before = clients[0].config_get("max-reply-bytes")["max-reply-bytes"]
    try:
        for client in clients:
            client.config_set("max-reply-bytes", "1mb")
        lines = Comparison(servers).check(episode).splitlines()
    finally:
        for client in clients:
            client.config_set("max-reply-bytes", before)
    assert lines[0].startswith("three nodes and ") and lines[0].endswith("SEED=1 EPISODE=1")
    assert [line.split()[0] for line in lines[1:5]] == ["RPUSH", "LRANGE", "$1", "The"]


# -- keyspace notifications ---------------------------------------------------------------------------

def episode_with_events(steps, is_whole=False):
    episode = Episode(SEED, len(SETTINGS) + SETTINGS.index(Setting(False, is_whole, True, False)))
    episode.steps = steps
    return episode


@pytest.mark.parametrize(("steps_of", "is_whole"), [(rare_steps, False), (rare_steps, True),
                                                    (steps_across_slots, False)],
                         ids=["spread", "whole", "across slots"])
def test_rare_events_are_the_same(servers, steps_of, is_whole):
    steps, comparison = steps_of(), Comparison(servers)
    if report := comparison.check(episode_with_events(steps, is_whole)):
        pytest.fail(report, pytrace=False)
    assert comparison.counts["commands"] > sum(map(len, steps))        # no known difference has ended it


def test_a_missing_event_is_found_and_shrunk(servers, monkeypatch):
    """The cluster is told to leave out the class of `expire`."""
    cluster, begin = servers[-1], servers[-1].begin

    def begin_without_class(episode):
        begin(episode)
        for link in cluster.links:
            link.ask(b"CONFIG", b"SET", b"notify-keyspace-events", CLASSES.replace(b"A", b"$l"))
        cluster.listener.heard()           # behind the marks, all nodes know each other's classes

    monkeypatch.setattr(cluster, "begin", begin_without_class)
    steps = list(map(commands_of, ["RPUSH l x; SET b 1", "INCR a; GET c", "LLEN l; EXPIRE a 600; INCR b"]))
    lines = Comparison(servers).check(episode_with_events(steps)).splitlines()
    assert lines[0].startswith("three nodes and ")
    assert [line.split() for line in lines[1:3]] == [["INCR", "a"], ["EXPIRE", "a", "600"]]
    assert lines[3] == "The events of the last step"
    assert lines[4].endswith(": keyspace@0 expire a, keyevent@0 expire a")
    assert lines[5].endswith("three nodes: none")


@pytest.mark.parametrize("nodes, database, keys_keep_order", [(1, 0, True), (3, 1, True), (3, 0, False)])
def test_names_counts_channels_and_order_of_events_are_compared(nodes, database, keys_keep_order):
    first, second, other = expected = [Event(database, key, name, b"keyspace")
                                       for key, name in [(b"a", b"set"), (b"a", b"del"), (b"b", b"set")]]

    def differs(*found):
        return first_difference(expected, found, SimpleNamespace(ports=[0] * nodes), False) is not None

    assert not differs(first, second, other)
    assert differs(second, first, other) and differs(first, other) and differs(first, second, other, other)
    assert differs(first, second, other._replace(name=b"del"))
    assert differs(first, second, other._replace(channel=b"keyevent"))
    assert differs(other, first, second) == keys_keep_order
