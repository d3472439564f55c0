"""A command that is refused, for its size or by a full disk, leaves everything as it was."""

LONG = "k" * 200


def test_a_small_collection_that_is_over_the_limit_by_now_keeps_its_items_as_it_grows(rig):
    rig.run("HSET", "k", "old", "v" * 9900)
    rig.run("RENAME", "k", LONG)
    assert rig.run("HSET", LONG, "new", "v") == 1
    assert sorted(rig.run("HKEYS", LONG)) == [b"new", b"old"]


def test_a_refused_member_is_not_counted(rig):
    rig.run("ZADD", "k", *[word for number in range(200) for word in (number, number)])
    assert "max-pair-bytes" in str(rig.run("ZADD", "k", 1, "a", 2, "m" * 9995))
    assert rig.run("ZCARD", "k") == 200


def test_no_stream_is_read_by_a_group_if_one_of_them_is_refused(rig):
    for key in ("k", LONG):
        rig.run("XADD", key, "1-1", "f", "v")
        rig.run("XGROUP", "CREATE", key, "g", 0)
    reply = rig.run("XREADGROUP", "GROUP", "g", "c" * 9850, "STREAMS", "k", LONG, ">", ">")
    assert "max-pair-bytes" in str(reply)
    assert rig.run("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">") == [
        [b"k", [[b"1-1", [b"f", b"v"]]]]]
