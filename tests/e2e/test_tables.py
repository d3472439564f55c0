"""What a client writes goes from the memtable into compressed tables, whose bloom filters spare reads."""

KEYS = 5000
VALUE = "a value that repeats itself " * 40


def stored(make_node, *options):
    """Return a client of a node that has all its keys in tables, and nothing in its caches."""
    node = make_node(*options)
    client = node.client(decode_responses=True)
    client.mset({f"key:{number}": VALUE for number in range(KEYS)})
    assert client.info("engine")["memtable_keys"] >= KEYS
    client.save()
    node.restart()
    return node.client(decode_responses=True)


def blocks_read_for_missing_keys(client):
    before = client.info("engine")["cache_misses"]
    assert client.exists(*[f"key:{number}:missing" for number in range(1000)]) == 0
    return client.info("engine")["cache_misses"] - before


def test_tables_are_compressed_and_filters_spare_reads_of_missing_keys(make_node):
    usual, plain = stored(make_node), stored(make_node, "--compression", "none", "--bloom-bits-per-key", "0")
    assert 5 * blocks_read_for_missing_keys(usual) < blocks_read_for_missing_keys(plain)
    assert 4 * usual.info("engine")["table_bytes"] < KEYS * len(VALUE) < plain.info("engine")["table_bytes"]
    for client in usual, plain:
        assert client.info("engine")["memtable_keys"] < KEYS / 10
        assert client.mget([f"key:{number}" for number in range(KEYS)]) == [VALUE] * KEYS
