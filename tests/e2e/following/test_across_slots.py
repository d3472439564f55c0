"""Commands and scripts with keys of several slots arrive in a spread database, once and in their order."""

from tests.e2e.following.harness import assert_same, url, writing

TAKE_JOB = """
local job = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
redis.call('HINCRBY', 'job:' .. job % 7, 'attempts', 1)
redis.call('RPOPLPUSH', KEYS[2], KEYS[3])
"""


def sort_by_weights(source, number):
    source.rpush("{ids}", number)
    for member in range(number + 1):
        source.set(f"weight:{member}", (member * number) % 7)
    source.sort("{ids}", by="weight:*", get="weight:*", store=f"{{ids}}:{number}")


def unite(source, number):
    source.sadd("left", number)
    source.sadd("right", -number)
    source.sunionstore(f"both:{number}", "left", "right")


def rename_in_a_transaction(source, number):
    source.set("old", number, ex=300)
    source.pipeline().incr("a").rename("old", f"new:{number}").incr(f"new:{number}").execute()


def test_each_command_meets_its_keys_as_at_the_source(source, cluster_node, follow):
    cluster_node.client().flushall()
    tool = follow(source.url, url(cluster_node)).wait_until_safe()
    for write in sort_by_weights, unite, rename_in_a_transaction:
        with tool.frozen():                # so that all of them get into one batch
            for number in range(4):
                write(source, number)
        tool.catch_up(source)
    tool.switch()
    assert_same(source, cluster_node, [0])
    assert source.info("stats")["sync_full"] == 1


def test_a_queue_without_a_hash_tag_is_followed_through_kills(source, cluster_node, follow):
    def step(number):
        if number % 20 == 0:
            source.lpush("waiting", number)
            source.eval(TAKE_JOB, 3, "waiting", "active", "done")

    cluster_node.client().flushall()
    tool = follow(source.url, url(cluster_node)).wait_until_safe()
    for _ in range(2):
        with writing(step):
            done = cluster_node.client().llen("done")
            tool.wait_for(lambda done=done: cluster_node.client().llen("done") > done + 3)
            tool.kill()
        tool = follow(source.url, url(cluster_node))
    tool.switch()
    assert_same(source, cluster_node, [0])
    assert source.info("stats")["sync_full"] == 1
