"""A leaderboard and a chat: what many people write and see at once."""

import threading


def test_a_leaderboard(doors):
    """Players gain points at two nodes; ranks, neighbours and the best are right at either."""
    def play(client, number):
        for turn in range(20):
            with client.pipeline() as match:
                match.zincrby("season", number, f"player:{turn}")
                match.hincrby(f"player:{turn}", "matches", 1)
                match.execute()

    threads = [threading.Thread(target=play, args=(doors[number % 2].client(db=1), number))
               for number in range(1, 5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    doors.midway()
    for client in (door.client(db=1, decode_responses=True) for door in doors):
        assert client.zrange("season", 0, -1, withscores=True) == [
            (name, 10) for name in sorted(f"player:{turn}" for turn in range(20))]
        assert client.hget("player:7", "matches") == "4"
    client.zadd("season", {"player:7": 1}, incr=True)
    assert client.zrevrank("season", "player:7") == 0
    assert client.zrevrange("season", 0, 0, withscores=True) == [("player:7", 11)]
    client.zunionstore("all time", {"season": 2})
    assert client.zscore("all time", "player:7") == 22


def test_a_chat(doors):
    """Those who are there hear each line; who comes later reads on from where he was."""
    ann, bob = (door.client(decode_responses=True, db=1) for door in doors)
    ear = bob.pubsub(ignore_subscribe_messages=True)
    ear.subscribe("room")
    assert ear.get_message(timeout=10) is None                 # the confirmation
    ann.sadd("members", "ann", "bob")
    first = ann.xadd("history", {"who": "ann", "says": "hello"}, maxlen=100)
    doors.midway()
    ann.publish("room", first)
    heard = ear.get_message(timeout=10)
    assert heard["data"] == first
    assert bob.xrange("history", first) == [(first, {"who": "ann", "says": "hello"})]
    second = bob.xadd("history", {"who": "bob", "says": "hello, ann"})
    assert ann.xread({"history": first}, block=10_000) == [
        ["history", [(second, {"who": "bob", "says": "hello, ann"})]]]
    assert ann.smembers("members") == bob.smembers("members") == {"ann", "bob"}
    ear.close()
