"""The value of a key whatever its type, for commands that look at all of it: DUMP, OBJECT, SORT."""

from cluster.collections.document import Document
from cluster.collections.hash import Hash
from cluster.collections.list import List
from cluster.collections.set import Set
from cluster.collections.sorted_set import SortedSet
from cluster.collections.stream import Stream

KINDS = {kind.name: kind for kind in (Document, Hash, List, Set, SortedSet, Stream)}


def whole_value(client, key):
    """bytes, a collection, or None for an absent key."""
    record = client.keyspace.record(key)
    if record is None:
        return None
    return record.value if record.type == "string" else client.keyspace.collection(key, KINDS[record.type])
