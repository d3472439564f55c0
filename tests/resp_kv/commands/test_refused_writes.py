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
