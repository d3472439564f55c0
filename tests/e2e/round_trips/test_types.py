"""Each row of the table of types goes through all that names or copies a value, packed and large."""

import random
import shutil

import pytest

from tests.e2e.round_trips.deployment import Deployment
from tests.e2e.round_trips.observing import ask, ask_all, assert_same, lost_by_dump, read
from tests.e2e.round_trips.thresholds import BUILDERS, TYPE_NAMES, elements, packed_limits
from tests.e2e.two_servers import Link, redis_server


def fill(link, types):
    """Return {key: its type}."""
    draw, keys = random.Random(1), {}
    for type in types:
        for count in 2, 2 * packed_limits(link)[0]:
            key = b"{%b %d}" % (type.encode(), count)
            ask_all(link, BUILDERS[type](key, elements(draw, count, 200), draw))
            keys[key] = type
    return keys


@pytest.mark.parametrize("kind", ["node", "cluster"])
def test_every_type(kind, tmp_path):
    with Deployment(kind, tmp_path) as deployment:
        deployment.run_empty()
        link = deployment.link()
        types = fill(link, TYPE_NAMES)
        for key, type in types.items():
            ask(link, "COPY", key, key + b"copied")
            ask(link, "RESTORE", key + b"restored", 0, ask(link, "DUMP", key))
            original, copied, restored = read(link, [key, key + b"copied", key + b"restored"]).values()
            assert original.type == type and copied == original
            assert_same({(0, key): restored}, {(0, key): original}, lost_by_dump)
        expected = deployment.snapshot()
        for file in deployment.sync(), deployment.export():
            deployment.run_empty()
            deployment.tool("import", file, "--to", deployment.url)
            assert_same(deployment.snapshot(), expected)


@pytest.mark.skipif(shutil.which("redis-server") is None, reason="redis-server is not installed")
def test_redis_takes_dump_and_migrate(tmp_path):
    """That of Debian 12 is 7.0, which has neither documents nor fields that expire."""
    redis = redis_server(tmp_path, "--sanitize-dump-payload", "yes")
    with Deployment("node", tmp_path) as ours, redis as port:
        ours.run_empty()
        link, real = ours.link(), Link(port)
        keys = fill(link, [type for type in TYPE_NAMES if type not in ("hash", "ReJSON-RL")])
        ask(link, "HSET", "hash", "field", "value", 1, 2)
        expected = ours.snapshot()
        for key in [*keys, b"hash"]:
            ask(real, "RESTORE", "restored", 0, ask(link, "DUMP", key), "REPLACE")
            ask(link, "MIGRATE", "127.0.0.1", port, key, 0, 60_000)
            ask(link, "RESTORE", key, 0, ask(real, "DUMP", key))
        real.close()
        assert_same(ours.snapshot(), expected, lost_by_dump)
