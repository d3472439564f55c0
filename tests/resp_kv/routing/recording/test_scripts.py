"""Scripts with keys of several slots: their rounds, their order, their time and their limits."""

import logging
from unittest.mock import patch

import pytest

from cluster.placement.keys import KEY_BYTES_MAX, stored_key
from resp_kv.config.budgets import Cap
from resp_kv.routing.across.parts import Step
from resp_kv.routing.recording import group, limits
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.five_nodes import abort, begin, five_nodes, multi, stop_before
from tests.resp_kv.routing.across.twins import RawClient

COPY = "redis.call('SET', KEYS[2], redis.call('GET', KEYS[1])) return redis.call('GET', KEYS[2])"
ADD = "local sum = (redis.call('GET', 'a') or 0) + 1 redis.call('SET', 'a', sum) " \
      "redis.call('SET', 'b', sum) return sum"
RUN = "return redis.call(unpack(ARGV))"
FOLLOW = "local key = 'p0' for _ = 1, ARGV[1] do key = redis.call('GET', key) end return key"


def count(client, name):
    return client.node.router.across.counts[name]


def time_ms(client):
    """TIME is not simulated."""
    return client.call("EVAL", "redis.call('SET', KEYS[1], 1, 'PX', 9) "
                               "return redis.call('PEXPIRETIME', KEYS[1]) - 9", 1, "clock")


def finish(cluster, stop, replies):
    stop.go_on()
    cluster.wait_until(lambda: replies)
    return replies[0]


# -- rounds -----------------------------------------------------------------------------------------

def test_scripts_of_one_turn_share_their_rounds_and_keep_their_order(cluster):
    client = RawClient(cluster, 0)
    assert client.ask_all([["EVAL", ADD, 0]] * 50) == [b":%d\r\n" % n for n in range(1, 51)]
    assert count(client, "attempts") == 1 and count(client, "trials") <= 3


def test_a_loop_over_a_large_list_gets_twice_as_far_in_each_round(client):
    client.call("RPUSH", "a", *range(1000))
    script = "local n = 0 while redis.call('LPOP', 'a') do n = redis.call('INCR', 'b') end return n"
    assert client.call("EVAL", script, 0) == 1000
    assert count(client, "trials") < 16 and client.call("EXISTS", "a") == 0


def test_a_script_without_effect_marks_no_key(client):
    assert client.call("EVAL", "return redis.call('RPOPLPUSH', 'a', 'b')", 0) is None
    assert count(client, "attempts") == 0


def test_a_long_chain_holds_up_no_other_script_of_its_turn(cluster):
    first, second = cluster.connect(0), cluster.connect(0)
    first.call("MSET", *[word for n in range(40) for word in (f"p{n}", f"p{n + 1}")])
    quick, slow = begin(first, [["EVAL", ADD, 0]]), begin(second, [["EVAL", FOLLOW, 0, 40]])
    cluster.wait_until(lambda: quick)
    assert not slow
    cluster.wait_until(lambda: slow)
    assert (quick, slow) == ([1], [b"p40"])


def test_chains_of_one_length_stay_together(cluster):
    client = RawClient(cluster, 0)
    client.value("MSET", *[word for n in range(40) for word in (f"p{n}", f"p{n + 1}")])
    assert set(client.ask_all([["EVAL", FOLLOW, 0, 40]] * 10)) == {b"$3\r\np40\r\n"}
    assert count(client, "trials") <= 41


# -- other writers ----------------------------------------------------------------------------------

@pytest.mark.parametrize("step", [Step.TRY, Step.HOLD, Step.CHECK])
def test_a_plain_write_before_the_check_is_seen(cluster, client, step):
    client.call("SET", "a", "old")
    stop, replies = stop_before(cluster, step, client, [["EVAL", COPY, 2, "a", "b"]])
    cluster.connect(1).call("SET", "a", "new")
    assert finish(cluster, stop, replies) == b"new" == client.call("GET", "b")


def test_a_script_that_only_reads_is_validated(cluster, client):
    client.call("MSET", "a", 1, "b", 1)
    stop, replies = stop_before(cluster, Step.VALIDATE, client,
                                [["EVAL_RO", "return redis.call('MGET', 'a', 'b')", 0]])
    cluster.connect(1).pipeline(*multi("INCR a", "INCR b"))
    assert finish(cluster, stop, replies) == [b"2", b"2"]


def test_a_command_that_had_no_effect_on_trial_may_have_one_when_it_is_held(cluster, client):
    client.call("ZADD", "a", 1, "member")
    script = "redis.call('INCR', 'b') return redis.call('ZADD', 'a', 'GT', 1, 'member')"
    stop, replies = stop_before(cluster, Step.HOLD, client, [["EVAL", script, 0]])
    cluster.connect(1).call("ZADD", "a", 0, "member")
    assert finish(cluster, stop, replies) == 0 and client.call("ZSCORE", "a", "member") == b"1"


def test_an_aborted_attempt_takes_effect_once(cluster, client):
    stop, replies = stop_before(cluster, Step.DECIDE, client, [["EVAL", ADD, 0]])
    abort(cluster, stop)
    assert finish(cluster, stop, replies) == 1 and client.call("MGET", "a", "b") == [b"1", b"1"]


def test_a_hot_key_starves_no_node(cluster):
    clients = [cluster.connect(node) for node in range(5) for _ in range(3)]
    sent = dict.fromkeys(range(5), 0)

    def commands_of(client):
        sent[clients.index(client) // 3] += 1
        return [["EVAL", ADD, 2, "a", "b"]]

    sums = cluster.load(clients, commands_of, 600)
    assert sorted(sums) == list(range(1, len(sums) + 1))
    assert min(sent.values()) > max(sent.values()) / 2 > 5


def test_a_watched_key(cluster, client):
    transaction = multi(["EVAL", ADD, 0], "RENAME b d")
    assert client.pipeline(["WATCH", "c"], *transaction) == [1, b"OK"]
    client.call("WATCH", "c")
    cluster.connect(1).call("SET", "c", 1)
    assert client.pipeline(*transaction) is None and client.call("MGET", "a", "d") == [b"1", b"1"]


@pytest.mark.parametrize("commands", [
    multi(["EVAL", ADD, 2, "a", "b"]), [["UNWATCH"], ["EVAL", f"{ADD[:-10]} {FOLLOW}", 2, "a", "b", 40]]])
def test_one_that_does_not_run_leaves_no_pin(cluster, client, commands):
    client.pipeline(["MSET", *[word for n in range(40) for word in (f"p{n}", f"p{n + 1}")]], ["WATCH", "c"])
    client.node.router.across.contended[stored_key(0, b"a")] = 1
    with patch.object(group, "ROUNDS_MAX", 5):
        stop, replies = stop_before(cluster, Step.TRY, client, commands)
        cluster.connect(1).call("SET", "c", 1)
        finish(cluster, stop, replies)
    cluster.wait_ms(20)
    assert count(client, "trials") and client.call("EXISTS", "a") == 0
    assert not any(machine.node.router.across.pins.by_part for machine in cluster.machines)


# -- time and chance --------------------------------------------------------------------------------

def test_a_key_that_expires_before_the_last_hold_is_missed(cluster, client):
    client.call("SET", "a", 1, "PX", 100)
    script = "redis.call('SET', 'b', redis.call('PERSIST', 'a')) return redis.call('EXISTS', 'a')"
    stop, replies = stop_before(cluster, Step.HOLD, client, [["EVAL", script, 0]])
    cluster.wait_ms(150)
    assert finish(cluster, stop, replies) == 0 and client.call("MGET", "a", "b") == [None, b"0"]


@pytest.mark.parametrize(("words", "reply"), [
    (["SUNIONSTORE", "a", "a", "b"], 2), (["COPY", "a", "b", "REPLACE"], 1)])
def test_it_may_take_longer_than_clocks_may_drift(cluster, client, words, reply):
    client.pipeline(["SADD", "a", 1], ["SADD", "b", 2])
    stop, replies = stop_before(cluster, Step.TRY, client, [words])
    cluster.wait_ms(600)
    cluster.connect(0).call("SET", "stamped later", 1)
    assert finish(cluster, stop, replies) == reply


@pytest.mark.parametrize("write", ["", "redis.call('SET', 'b', alive)"])
def test_keys_that_keep_expiring_do_not_starve_it(write):
    with five_nodes(delay_ms=1) as cluster:
        client = cluster.connect(0)
        first_ms = time_ms(client) + 200
        client.pipeline(*[["SET", n, 1, "PXAT", first_ms + 3 * n] for n in range(200)])
        cluster.wait_ms(first_ms - time_ms(client))
        began_ms = time_ms(client)
        script = f"local alive = 0 for n = 0, 199 do alive = alive + redis.call('EXISTS', n) end {write}"
        alive = client.call("EVAL", f"{script} return alive", 0)
        assert alive > 50 and began_ms - 3 <= first_ms + 3 * (199 - alive) <= time_ms(client)


def test_a_time_to_live_is_copied_exactly(client):
    client.call("MSET", "a", 1, "b", 1)
    client.call("PEXPIRE", "a", 100_000)
    client.call("EVAL", "redis.call('PEXPIRE', 'b', redis.call('PTTL', 'a'))", 0)
    assert client.call("PEXPIRETIME", "a") == client.call("PEXPIRETIME", "b")


def test_the_time_is_never_before_a_write_that_the_script_has_seen(cluster, client):
    script = "local now = redis.call('TIME') now = now[1] * 1000 + math.floor(now[2] / 1000) " \
             "local last = redis.call('GETSET', 'a', string.format('%.0f', now)) redis.call('INCR', 'b') " \
             "return last and now - last"
    stop, replies = stop_before(cluster, Step.TRY, client, [["EVAL", script, 0]])
    cluster.wait_ms(200)
    cluster.connect(1).call("EVAL", script, 0)
    assert finish(cluster, stop, replies) >= 0


@pytest.mark.parametrize("size", [10, 300])
def test_a_new_leader_commits_the_same_id_and_members(cluster, client, size):
    client.call("SADD", "c", *range(size))
    script = "redis.call('INCR', 'b') " \
             "return {redis.call('XADD', 'a', 'MAXLEN', '~', 9, '*', '*', '*'), redis.call('SPOP', 'c', 4)}"
    client = cluster.connect((cluster.replicas_of("a")[0] + 1) % 5)
    stop, replies = stop_before(cluster, Step.DECIDE, client, [["EVAL", script, 0]])
    cluster.machines[cluster.replicas_of("a")[0]].crash(powerless=False)
    cluster.wait_ms(300)
    id, members = finish(cluster, stop, replies)
    assert client.call("XRANGE", "a", "-", "+") == [[id, [b"*", b"*"]]]
    assert client.call("SMISMEMBER", "c", *members) == [0] * 4 and client.call("SCARD", "c") == size - 4


# -- the order of a connection ----------------------------------------------------------------------

@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_script_that_leaves_its_slot_keeps_its_place_in_a_pipeline(cluster, in_transaction):
    client = RawClient(cluster, 0)
    for turn, key in enumerate("bcd{a}"):
        script = ["EVAL", f"{RUN} -- {turn}", 1, "a", "APPEND", key, "2"]
        replies = client.ask_all([["SET", key, "1"], *(multi(script) if in_transaction else [script]),
                                  ["APPEND", key, "3"], ["GET", key]])
        assert replies[-1] == b"$3\r\n123\r\n"


def test_a_read_does_not_pass_a_paused_write(cluster):
    client = RawClient(cluster, 0)
    client.value("SADD", "a", "x")
    client.node.router.across.pause(b"dump", 300)
    client.send([["SMOVE", "a", "b", "x"], ["SUNION", "b", "c"]])
    cluster.wait_ms(100)
    client.node.deliver(client.node.router.across.pause, b"dump", 0)
    assert client.replies() == [b":1\r\n", b"*1\r\n$1\r\nx\r\n"]


def test_one_that_has_left_is_recorded_at_once_until_it_stays(client):
    recordings = []
    for key in "a", "b", "a", "a":
        client.call("EVAL", RUN, 1, "a", "INCR", key)
        recordings.append(count(client, "recordings"))
    assert recordings == [0, 1, 2, 2]


def test_one_whose_text_misleads_is_recorded_alone_and_refused_in_a_pipeline(cluster):
    script = "table.insert(KEYS, 1, 'b') return redis.call('INCR', KEYS[1])"
    client = RawClient(cluster, 0)
    refused, _ = client.ask_all([["EVAL", script, 1, "a"], ["INCR", "c"]])
    assert refused.startswith(b"-CROSSSLOT") and refused.endswith(b"nothing was done\r\n")
    assert client.value("EVAL", script, 1, "a") == 1


def test_a_function_with_replies_in_resp3(client):
    client.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(keys) "
                "redis.setresp(3) redis.call('HSET', 'b', 'f', 1) "
                "return redis.call('HGETALL', 'b').map.f end)")
    assert client.call("FCALL", "f", 1, "a") == client.call("FCALL", "f", 0) == b"1"


# -- runs on guesses --------------------------------------------------------------------------------

@pytest.mark.parametrize("if_missing", [
    "error('missing')", "while true do end", "while true do redis.pcall('INCR', 'n') end",
    "redis.call('SETRANGE', 'c', 1e9, 'x')", "redis.call('COPY', 'c', 'd', 'DB', 1)",
    "redis.call('PUBLISH', 'news', 'x') redis.log(3, 'missing') redis.pcall('GET', 'secret')"])
def test_a_wrong_guess_leaves_no_trace(cluster, caplog, if_missing):
    stranger = next(node for node in range(5) if node not in cluster.replicas_of("a"))
    client, listener = cluster.connect(stranger), cluster.connect(0)
    listener.pipeline(["HELLO", 3], ["SUBSCRIBE", "news"])
    client.pipeline(["SET", "a", 1], ["ACL", "SETUSER", "u", "on", "nopass", "+@all", "~?", "&*"],
                    ["AUTH", "u", "any"], ["CONFIG", "RESETSTAT"])
    with caplog.at_level(logging.WARNING):
        assert client.call("EVAL", f"if not redis.call('GET', 'a') then {if_missing} end "
                                   "return redis.call('INCR', 'b')", 0) == 1
    cluster.wait_ms(50)
    stats = client.call("INFO", "commandstats", "errorstats")
    assert b"cmdstat_get:calls=1," in stats and b"cmdstat_incr:calls=1," in stats
    assert b"errorstat" not in stats and b"publish" not in stats
    assert not (caplog.messages or listener.messages or client.call("ACL", "LOG"))
    assert client.call("EXISTS", "n", "c", "d") == 0


def test_the_run_that_counts_logs_and_fails_once_and_keeps_its_writes(client, caplog):
    script = "redis.log(redis.LOG_WARNING, 'once') redis.call('SET', 'a', 'x') redis.call('INCR', 'b') " \
             "redis.call('INCR', 'a')"
    with pytest.raises(ReplyError, match="^ERR value is not an integer"):
        client.call("EVAL", script, 0)
    assert caplog.messages == ["once"] and client.call("MGET", "a", "b") == [b"x", b"1"]


def test_a_partition_without_a_majority_fails_only_the_scripts_that_need_it(cluster):
    lost, kept = next((one, other) for one in "abcd" for other in "abcd"
                      if len(set(cluster.replicas_of(one)) - set(cluster.replicas_of(other)[:2])) >= 2)
    dead = [node for node in cluster.replicas_of(lost) if node not in cluster.replicas_of(kept)[:2]][:2]
    own = next(node for node in range(5) if node not in dead and node not in cluster.replicas_of(kept)[:2])
    client = cluster.connect(own)
    client.call("RPUSH", kept, *range(100))            # so large that every node guesses it to be missing
    for node in dead:
        cluster.machines[node].crash(powerless=False)
    cluster.wait_ms(3000)
    script = f"if redis.call('LLEN', '{kept}') == 0 + ARGV[1] then redis.call('INCR', '{lost}') end " \
             f"return redis.call('RPUSH', '{kept}', 'x')"
    assert client.call("EVAL", script, 0, 0) == 101
    with pytest.raises(ReplyError, match="nothing was done$"):
        client.call("EVAL", script, 0, 101)
    assert client.call("LLEN", kept) == 101


# -- limits -----------------------------------------------------------------------------------------

def test_too_long_a_chain_is_refused(client):
    client.call("MSET", *[word for n in range(90) for word in (f"p{n}", f"p{n + 1}")])
    with patch.object(group, "ROUNDS_MAX", 10), pytest.raises(ReplyError, match="tag.*nothing was done$"):
        client.call("EVAL", f"redis.call('INCR', 'a') {FOLLOW}", 0, 90)
    assert client.call("EXISTS", "a") == 0


def test_too_large_a_value_is_refused_before_it_is_copied(cluster, client):
    client.call("RPUSH", "a", *[bytes(1000)] * 1100)
    cluster.wait_ms(200)
    with patch.object(limits, "BYTES", Cap(1 << 20, 12, 1 << 20)), cluster.counting() as traffic:
        with pytest.raises(ReplyError, match="1 MB.*hash tag.*nothing was done$"):
            client.call("RENAME", "a", "b")
        assert client.call("LMOVE", "a", "b", "LEFT", "LEFT") == bytes(1000)
    assert traffic.byte_count() < 100_000 and client.call("LLEN", "a") == 1099


@pytest.mark.slow
def test_too_many_keys_are_refused(client):
    with pytest.raises(ReplyError, match="keys.*hash tag.*nothing was done$"):
        client.call("EVAL", "redis.call('INCR', 'a') for n = 1, 1e9 do redis.call('GET', n) end", 0)
    assert client.call("EXISTS", "a") == 0


def test_an_element_that_its_destination_refuses_stays(client):
    client.call("RPUSH", "a", "x")
    with pytest.raises(ReplyError, match="nothing was done$"):
        client.call("LMOVE", "a", "t" * KEY_BYTES_MAX, "LEFT", "LEFT")     # too long for a collection
    assert client.call("LLEN", "a") == 1


def test_a_command_with_too_long_a_key_does_nothing(client):
    client.call("SET", "a", 1)
    client.call("EVAL", "redis.pcall('DEL', 'a', ARGV[1])", 0, "k" * (KEY_BYTES_MAX + 1))
    assert client.call("EXISTS", "a") == 1


def test_a_refusal_does_not_pass_to_the_next_script(cluster, client):
    for node in range(5):
        cluster.connect(node).call("CONFIG", "SET", "max-reply-bytes", 1 << 20)
    client.call("SET", "{c}1", bytes(600_000))
    refused, counted = RawClient(cluster, 0).ask_all([
        ["EVAL", "for _ = 1, 3 do redis.call('GET', '{c}1') end", 0], ["EVAL", RUN, 0, "INCR", "c"]])
    assert refused.startswith(b"-ERR reply is larger") and counted == b":1\r\n"
