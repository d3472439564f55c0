"""What commands on hashes, lists, sets and sorted sets have in common."""

import random

from resp_kv.commands import parsing
from resp_kv.commands.scan_words import ScanOptions, scan_cursor
from resp_kv.commands.table import KEY, arg
from resp_kv.errors import CommandError, SyntaxFault

SCANNING = [
    KEY, arg("cursor", "integer"), arg("pattern", "pattern", "MATCH", flags=["optional"]),
    arg("count", "integer", "COUNT", flags=["optional"]),
]
REPEATED_DRAWS_MIN = 200
DRAWS_MAX = 1_000_000          # elements that a negative count gives, the same ones again and again
TOO_MANY_DRAWS = f"ERR value is out of range: at most {DRAWS_MAX} elements are drawn at once"


def scan(client, args, kind):
    """(next cursor, [element, ...]) of HSCAN, SSCAN and ZSCAN: elements as the collection gives them."""
    cursor = scan_cursor(args[2])
    collection = client.keyspace.collection(args[1], kind)
    if not collection:
        return b"0", []
    options = ScanOptions(args[3:], of_keys=False, of_hash=kind.name == "hash")
    cursor, found = collection.scan(cursor, options.count)
    if not options.has_values:
        found = [(field,) for field, _ in found]
    return b"%d" % cursor, options.chosen(found, lambda element: element
                                          if isinstance(element, bytes) else element[0])


def draw_one(collection):
    """A random element of a collection that is not empty."""
    return collection.at(random.randrange(len(collection)))


def draw(collection, count):
    """`count` different elements, as many as there are; of a negative count so many, also repeatedly."""
    size = len(collection)
    if not size or not count:
        return []
    if count >= size:
        return [collection.at(index) for index in range(size)]
    if count > 0:
        return [collection.at(index) for index in random.sample(range(size), count)]
    if -count > DRAWS_MAX:
        raise CommandError(TOO_MANY_DRAWS)
    if -count > size:
        return random.choices(draw(collection, size), k=-count)
    return [collection.at(index) for index in random.choices(range(size), k=-count)]


def repeat_draws(client, count):
    """On a cluster a command that removes very many items runs twice, and has to draw the same ones."""
    if count >= REPEATED_DRAWS_MIN and (instant := getattr(client, "instant", None)) is not None:
        random.seed(instant.seed())


def draw_count(text):
    """The count of SRANDMEMBER, HRANDFIELD and ZRANDMEMBER, or the rank of LPOS."""
    count = parsing.integer(text)
    if count == parsing.INT64_MIN:
        raise CommandError("ERR value is out of range, value must between "
                           f"{-parsing.INT64_MAX} and {parsing.INT64_MAX}")
    return count


def draw_options(words, token):
    """(count, whether `token` follows) of HRANDFIELD and ZRANDMEMBER."""
    count = draw_count(words[0])
    if len(words) > 2 or (len(words) == 2 and words[1].upper() != token):
        raise SyntaxFault()
    if len(words) == 2 and abs(count) > parsing.INT64_MAX // 2:
        raise CommandError("ERR value is out of range")
    return count, len(words) == 2


def pairs(client, found, both):
    """[(name, value), ...] as replies have them: names alone, or both, which RESP3 groups."""
    if not both:
        return [name for name, _ in found]
    if client.resp == 3:
        return found
    return [word for pair in found for word in pair]


def positive(text, error="ERR value is out of range, must be positive"):
    """A count that may be 0 but not less."""
    number = parsing.integer(text, error)
    if number < 0:
        raise CommandError(error)
    return number


def counted_keys(args, at, error="ERR numkeys should be greater than 0"):
    """(keys, the words behind them) where args[at] says how many keys follow."""
    count = parsing.integer(args[at], error)
    if count < 1:
        raise CommandError(error)
    return args[at + 1:at + 1 + count], args[at + 1 + count:], count


def collections(client, keys, kind):
    """The collections of several keys, asked for at once. A key that is named again is not read again."""
    client.keyspace.need(keys)
    opened = {key: client.keyspace.collection(key, kind) for key in dict.fromkeys(keys)}
    return [opened[key] for key in keys]


def pop_first(client, keys, pop, count, from_start):
    """Return [key, elements] of the first key from which `pop(keyspace, key, count, from_start)` takes any,
    or None. For a client that waits the key that was filled first comes first, as in Redis."""
    keyspace = client.keyspace
    if len(keys) > 1:
        keyspace.need(keys)
    if client.filled_key is not None:
        keys = [client.filled_key, *keys]
    for key in keys:
        if popped := pop(keyspace, key, count, from_start):
            return [key, popped]
    return None


def replace(client, key, collection):
    """Store a new collection in place of whatever a key has; none where it is empty."""
    if len(collection):
        client.keyspace.replace(key, collection)
    elif client.keyspace.has_value(key):
        client.keyspace.delete(key)
