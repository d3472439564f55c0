"""The value of a key whatever its type, for commands that look at all of it: DUMP, OBJECT, SORT."""

from cluster.storage.residents import KINDS

KINDS_BY_NAME = {kind.name: kind for kind in KINDS.values()}


def whole_value(client, key):
    """bytes, a collection, or None for an absent key."""
    record = client.keyspace.record(key)
    if record is None:
        return None
    if record.type == "string":
        return record.value
    return client.keyspace.collection(key, KINDS_BY_NAME[record.type])
