"""The types of the RDB format, and the readers of lists, sets, sorted sets and hashes.

    0 string   1 list   2 set   4 hash   5 sorted set          what is written; 3 is an older sorted set
    7                     JSON documents, see documents.py
    15, 19, 21, 26, 27    streams, see streams.py
    22 - 25, 29 - 32      newer hashes, see hashes.py
    9 - 14     lists, sets, sorted sets and hashes of Redis before 7.0, packed
    16 - 18, 20    the same since 7.0 and 7.2

encoding.py writes the elements of a collection one by one, which every Redis reads. READERS give them
one by one, so that `import` needs no memory for a whole collection.
"""

from functools import partial
from struct import error as StructError

from cluster.collections.hash import Hash
from cluster.collections.list import List
from cluster.collections.set import Set
from cluster.collections.sorted_set import SortedSet
from resp_kv.errors import NotAFloat
from resp_kv.rdb.hashes import PACKED_WITH_NAMES, WITH_NAMES, words_with_names
from resp_kv.rdb.packed import (
    grouped,
    intset,
    listpack_entries,
    text_of,
    ziplist,
    zipmap,
)
from resp_kv.resp.doubles import double

STRING, LIST, SET, HASH, SORTED_SET = 0, 1, 2, 4, 5
PLAIN_NODE = 1                  # of a list whose values are too long to be packed
SCORES = {253: "nan", 254: "inf", 255: "-inf"}


def collection(kind, reader, stamp):
    """The collection of type `kind` that a reader stands before. StructError for what is none, or empty."""
    if kind not in READERS:
        raise StructError
    name, read = READERS[kind]
    made = MAKERS[name](list(read(reader)), stamp)
    if not len(made):
        raise StructError
    return made


def list_of(values, stamp):
    made = List()
    made.push(values, False, stamp)
    return made


def set_of(members, stamp):
    made = Set()
    if not all(made.add(member) for member in members):
        raise StructError
    return made


def hash_of(words, stamp):
    made = Hash()
    if len(words) % 2 or not all(map(made.set, words[::2], words[1::2])):
        raise StructError
    return made


def sorted_set_of(pairs, stamp):
    made = SortedSet()
    for member, score in pairs:
        if score != score or not made.put(member, score):
            raise StructError
    return made


MAKERS = {"list": list_of, "set": set_of, "hash": hash_of, "zset": sorted_set_of}


def several(reader):
    return (reader.string() for _ in range(reader.count()))


def several_pairs(reader):
    return (reader.string() for _ in range(2 * reader.count()))


def members_with_doubles(reader):
    return ((reader.string(), reader.number("<d", 8)) for _ in range(reader.count()))


def members_with_texts(reader):
    for _ in range(reader.count()):
        member, size = reader.string(), reader.number("B", 1)
        yield member, float(SCORES[size]) if size in SCORES else score_in(reader.octets(size))


def score_in(text):
    try:
        return double(text)
    except NotAFloat:
        raise StructError from None


def members_and_scores(unpack):
    def read(reader):
        words = map(text_of, unpack(reader.string()))
        return ((member, score_in(score)) for member, score in grouped(words, 2))
    return read


def one_string(unpack):
    return lambda reader: map(text_of, unpack(reader.string()))


def ziplists(reader):
    return (text_of(value) for _ in range(reader.count()) for value in ziplist(reader.string()))


def listpacks(reader):
    for _ in range(reader.count()):
        is_plain = reader.count() == PLAIN_NODE
        text = reader.string()
        yield from [text] if is_plain else map(text_of, listpack_entries(text))


READERS = {
    LIST: ("list", several), SET: ("set", several), 3: ("zset", members_with_texts),
    HASH: ("hash", several_pairs), SORTED_SET: ("zset", members_with_doubles),
    9: ("hash", one_string(zipmap)), 10: ("list", one_string(ziplist)), 11: ("set", one_string(intset)),
    12: ("zset", members_and_scores(ziplist)), 13: ("hash", one_string(ziplist)), 14: ("list", ziplists),
    16: ("hash", one_string(listpack_entries)), 17: ("zset", members_and_scores(listpack_entries)),
    18: ("list", listpacks), 20: ("set", one_string(listpack_entries)),
    PACKED_WITH_NAMES: ("hash", partial(words_with_names, is_packed=True)),
    WITH_NAMES: ("hash", partial(words_with_names, is_packed=False)),
}
