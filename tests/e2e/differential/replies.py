"""What counts in a reply. Most are compared byte by byte; the functions here remove only what Redis itself
leaves open: the order of a hash table, a random choice, a cursor, and the moment at which a command ran.
"""

import time

from resp_kv.commands.keys.objects import NO_FREQUENCIES
from tests.e2e.differential.episodes import name_of
from tests.e2e.differential.servers import as_dict
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link

APART_S = 120                  # a busy machine may run the same command so much later on another server
ABSOLUTE_S = 5_000_000_000     # deadlines just after this were given as such, and are exact
READERS = {
    b"string": [b"GET"], b"hash": [b"HGETALL"], b"list": [b"LRANGE", b"0", b"-1"], b"set": [b"SMEMBERS"],
    b"zset": [b"ZRANGE", b"0", b"-1", b"WITHSCORES"], b"stream": [b"XINFO"],
}


def essence(words, reply, link):
    """Return what must be equal of a raw reply. `link` is the connection that it came from."""
    reply = with_plain_zeros(words, reply)
    rule = RULES.get(name_of(words))
    if rule is None or reply[:1] == b"-" or reply == b"+QUEUED\r\n":
        return reply
    return reply[:1], rule(words, Link.parse(reply), link)


def with_plain_zeros(words, reply):
    """Whether Redis keeps the sign of a score of -0 depends on the encoding of its set."""
    if not name_of(words).startswith(("z", "bz")):
        return reply
    return reply.replace(b",-0\r\n", b",0\r\n").replace(b"$2\r\n-0\r\n", b"$1\r\n0\r\n")


def with_our_advice(reply):
    """Return what we must answer where Redis refuses OBJECT FREQ: its first sentence, and then our own."""
    return reply.replace(b"Please note that when switching between policies at runtime LRU and LFU data will "
                         b"take some time to adjust.", NO_FREQUENCIES.partition(". ")[2].encode())


def readers_of(link, key):
    """Return commands that show all that a key holds."""
    kind = link.value(b"TYPE", key)
    if kind == b"stream":
        return [[b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"]]
    name, *arguments = READERS.get(kind, [b"GET"])
    readers = [[name, key, *arguments]]
    if kind == b"hash":
        fields = sorted(link.value(b"HKEYS", key))
        readers.append([b"HPEXPIRETIME", key, b"FIELDS", b"%d" % len(fields), *fields])
    return readers


def wait_for_expiry(link, command):
    eventually(lambda: link.ask(*command)[:2] != b":1")
    time.sleep(0.005)          # the clocks of a cluster's nodes may differ by a tick


# -- order ------------------------------------------------------------------------------------------

def unordered(words, value, link):
    return sorted(value, key=repr) if isinstance(value, list) else value


def unordered_pairs(words, value, link):
    """A script gets the same as a flat list."""
    return len(value), as_dict(value)


def sorted_elements(words, value, link):
    """Redis does not define the order of equal weights, and ALPHA compares up to the first zero byte."""
    options = {word.upper() for word in words[2:]}
    if not isinstance(value, list) or not options & {b"BY", b"ALPHA"}:
        return value
    if not options & {b"BY", b"GET"}:
        return [element.partition(b"\0")[0] for element in value]
    return len(value) if b"LIMIT" in options else sorted(value, key=repr)


def places(words, value, link):
    is_sorted = not {b"ASC", b"DESC"}.isdisjoint(word.upper() for word in words)
    return coordinates(words, value if is_sorted else unordered(words, value, link), link)


def coordinates(words, value, link):
    """Redis 7.2 prints 17 decimal places, and Redis 8 the shortest text of the same number."""
    if isinstance(value, list):
        return [coordinates(words, inner, link) for inner in value]
    try:
        return f"{float(value):.15g}" if isinstance(value, bytes) and b"." in value else value
    except ValueError:
        return value


def walked(words, value, link):
    """Follow the cursor to the end. Any other cursor than 0 means something else to each server."""
    at = 1 if name_of(words) == "scan" else 2
    if words[at] != b"0":
        return None
    cursor, found = value
    while cursor != b"0":
        cursor = b"%.14g" % int(cursor)            # as a script passes it on that makes a number of it
        cursor, more = Link.parse(with_plain_zeros(words, link.ask(*words[:at], cursor, *words[at + 1:])))
        found += more
    has_pairs = name_of(words) in ("hscan", "zscan") and b"NOVALUES" not in map(bytes.upper, words[3::2])
    return as_dict(found) if has_pairs else set(found)


# -- chance -----------------------------------------------------------------------------------------

def drawn(words, value, link):
    """How many there are, whether they differ where they must, and whether the key has each of them."""
    if not value and not isinstance(value, bytes):
        return value
    asking = {"srandmember": b"SISMEMBER", "hrandfield": b"HGET", "zrandmember": b"ZSCORE"}[name_of(words)]
    pairs = [[value]] if isinstance(value, bytes) else [[one] for one in value]
    if len(words) == 4:
        pairs = value if isinstance(value[0], list) else list(zip(value[::2], value[1::2]))
    stored = [Link.parse(with_plain_zeros(words, reply))
              for reply in link.ask_all([[asking, words[1], pair[0]] for pair in pairs])]
    are_stored = all(one not in (None, 0) and one == [one, *pair[1:]][-1] for one, pair in zip(stored, pairs))
    may_repeat = len(words) > 2 and words[2].startswith(b"-")
    return len(pairs), are_stored, may_repeat or len({pair[0] for pair in pairs})


def popped(words, value, link):
    """Put the members back, so that all servers go on with the same set."""
    members = [value] if isinstance(value, bytes) else value
    if not members or not link.value(b"EXISTS", words[1]):
        return unordered(words, members, link)
    return len(members), link.value(b"SADD", words[1], *members), link.value(b"SCARD", words[1])


def some_key(words, value, link):
    return value if value is None else link.value(b"EXISTS", value)


# -- time -------------------------------------------------------------------------------------------

class Near:
    """A number that equals those within a distance."""

    def __init__(self, number, distance):
        self.number, self.distance = number, distance

    def __eq__(self, other):
        return isinstance(other, Near) and abs(self.number - other.number) <= self.distance

    def __repr__(self):
        return f"about {self.number}"


def times(words, value, link):
    if isinstance(value, list):
        return [times(words, inner, link) for inner in value]
    unit = 1000 if name_of(words).startswith(("p", "hp")) else 1
    is_exact = value < 0 or ("expiretime" in name_of(words) and 0 <= value / unit - ABSOLUTE_S < 100)
    return value if is_exact else Near(value, APART_S * unit)


def pending_entries(words, value, link):
    """The third column is the idle time."""
    return [[*row[:2], *row[3:]] for row in value] if value and isinstance(value[0], list) else value


STREAM_FIELDS = {
    b"length", b"last-generated-id", b"max-deleted-entry-id", b"entries-added", b"recorded-first-entry-id",
    b"groups", b"first-entry", b"last-entry", b"entries", b"name", b"consumers", b"pending", b"pel-count",
    b"last-delivered-id", b"entries-read", b"lag"}


def stream_facts(words, value, link):
    """Leave out times, and what describes Redis's own structures."""
    if not isinstance(value, list):
        return value
    if value[:1] not in ([b"length"], [b"name"]):
        return [stream_facts(words, inner, link) for inner in value]
    facts = {name: inner for name, inner in as_dict(value).items() if name in STREAM_FIELDS}
    if isinstance(facts.get(b"pending"), list):
        facts[b"pending"] = [[*row[:-2], row[-1]] for row in facts[b"pending"]]
    for name in (b"groups", b"consumers"):
        facts[name] = stream_facts(words, facts.get(name), link)
    return facts


# -- the inside of a server -------------------------------------------------------------------------

def is_there(words, value, link):
    """Sizes and encodings depend on how a value came to be."""
    return value is not None


def string(words, value, link):
    """Bytes 8 to 15 of a sketch cache its count, and may be out of date."""
    return value[:8] + value[16:] if isinstance(value, bytes) and value.startswith(b"HYLL") else value


RULES = {name: rule for rule, names in {
    unordered: "keys smembers sinter sunion sdiff hkeys hvals", unordered_pairs: "hgetall",
    sorted_elements: "sort sort_ro", walked: "scan hscan sscan zscan", coordinates: "geopos",
    places: "geosearch georadius georadius_ro georadiusbymember georadiusbymember_ro",
    drawn: "srandmember hrandfield zrandmember", popped: "spop", some_key: "randomkey",
    times: "ttl pttl expiretime pexpiretime httl hpttl hexpiretime hpexpiretime",
    pending_entries: "xpending", stream_facts: "xinfo", is_there: "object memory", string: "get",
}.items() for name in names.split()}
