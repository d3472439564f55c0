"""What the differential test does not compare, and why. Anything else that differs from Redis is a bug."""

import re
from collections.abc import Callable
from typing import NamedTuple

from tests.e2e.differential.episodes import keys_of, name_of

DOUBLE = re.compile(rb",?-?\d+(\.\d+)?(e[-+]\d+)?")
EXACT_DIGITS = 15                  # that every double has
WEIGHT = rb"(?i: *[-+]?([\d.]+(e[-+]?\d+)?|0x[\da-f.]+|inf(inity)?))?"     # a number for strtod, or nothing


class Exchange(NamedTuple):
    """A command with the raw replies of the reference and of one of our servers."""

    words: list
    expected: bytes
    reply: bytes
    server: object

    @property
    def name(self):
        return name_of(self.words)


def has_longer_scores(exchange):
    """Return whether the replies differ only in scores that Redis prints with needless digits."""
    def is_longer(theirs, ours):
        digits = [len(re.sub(rb"e.*|\D", b"", text).strip(b"0")) for text in (theirs, ours)]
        return all(map(DOUBLE.fullmatch, (theirs, ours))) and digits[0] > max(digits[1], EXACT_DIGITS) and (
            float(theirs.lstrip(b",")) == float(ours.lstrip(b",")))

    expected, reply = (re.sub(rb"\$\d+\r\n", b"", raw).split(b"\r\n")
                       for raw in (exchange.expected, exchange.reply))
    if not exchange.name.startswith(("z", "bz")) or expected == reply or len(expected) != len(reply):
        return False
    return all(one == other or is_longer(one, other) for one, other in zip(expected, reply, strict=True))


KNOWN_DIFFERENCES: dict[str, Callable[[Exchange], bool]] = {
    # Our own limits.
    "A value is limited by max-pair-bytes.":
        lambda it: it.reply.startswith(b"-ERR key plus value are "),
    "A key has at most 65,529 bytes, and that of a collection 65,000.":
        lambda it: b" has at most 65" in it.reply[:50] and max(map(len, it.words)) > 65_000,
    "A hash with field deadlines cannot have a field that has the very form of a stored deadline.":
        lambda it: it.reply.startswith(b"-ERR a hash cannot have both field deadlines and "),
    "A group or consumer with a very long name has a limited number of pending entries.":
        lambda it: it.reply.startswith(b"-ERR a group or consumer with a name of ")
        and max(map(len, it.words)) > 256,
    "On a cluster one command writes at most 256 MB.":
        lambda it: it.reply.startswith(b"-ERR on a cluster one command, transaction or script writes at "),
    "A cluster refuses SWAPDB.":
        lambda it: it.name == "swapdb" and len(it.server.ports) > 1,
    # We answer as Redis 7.4, and programs may rely on what it accepts.
    "A cursor may be negative, or empty up to its first zero byte.":
        lambda it: it.expected == b"-ERR invalid cursor\r\n"
        and it.words[1 if it.name == "scan" else 2][:1] in (b"", b"\0", b"-"),
    "SORT reads a weight up to its first zero byte, and takes an empty one for 0.":
        lambda it: b"scores can't be converted" in it.expected and (
            b"BY" in map(bytes.upper, it.words) or b"\n$0\r\n\r\n" in it.reply
            or re.search(rb"\n%b\0" % WEIGHT, it.reply)
            or any(not weight or re.match(WEIGHT + b"\0", weight)
                   for weight in it.server.links[0].value(b"SORT_RO", it.words[1], b"ALPHA"))),
    "The error for unbalanced streams does not mention the id +.":
        lambda it: it.name == "xread" and it.expected.replace(b", '+',", b"") == it.reply,
    # Redis has these for reasons of its own.
    "PFCOUNT writes nothing here, so a read-only script may call it.":
        lambda it: it.name == "pfcount" and b"not allowed from read-only scripts" in it.expected,
    "An error may cut a word that it quotes elsewhere: Redis at a zero byte, we after 128 bytes.":
        lambda it: (it.reply[:1] == b"-" and b"\0" in it.reply
                    and it.expected.startswith(it.reply.partition(b"\0")[0]))
        or it.expected[:23] == it.reply[:23] == b"-ERR unknown argument: ",
    "Redis's XAUTOCLAIM allocates memory for all of its COUNT, and fails if there is not so much.":
        lambda it: it.name == "xautoclaim" and it.expected.startswith(b"-ERR Insufficient memory, failed "),
    "Redis's LSET cuts its index to 32 bits, and so overwrites an element that was not meant.":
        lambda it: it.name == "lset" and it.reply == b"-ERR index out of range\r\n"
        and it.expected == b"+OK\r\n" and abs(int(it.words[2])) >= 1 << 31,
    "Redis checks the name of a client only up to a zero byte, and so accepts what its own rule forbids.":
        lambda it: it.name == "client" and it.reply.startswith(b"-ERR Client names cannot contain ")
        and it.expected == b"+OK\r\n" and b"\0" in it.words[2],
    "Redis prints a few scores, such as 1e23, with more digits than the same double needs.":
        has_longer_scores,
    "DELIFEQ is Valkey's. Redis gets DELEX, which has another text for a wrong type.":
        lambda it: it.name == "delifeq" and it.reply.startswith(b"-WRONGTYPE")
        and b"string type" in it.expected,
}

FURTHER_MISS = ("In a spread database, an XREAD BLOCK of several streams asks their leaders what $ stands "
                "for, if one is large or two share a slot. That is one more read of each, with its keymiss.")
REFUSED_DUMP = ("Redis refuses its own DUMP of a stream that XDEL and XTRIM have emptied. We restore that "
                "payload, so the episode ends there.")

# A container, such as `acl`, stands for all its subcommands that no episode has.
NOT_GENERATED = {
    "It is about one server or connection, not about data. test_differential_server.py compares its form.":
        "acl auth client command config hello info lastsave latency lolwut memory module quit reset role "
        "slowlog time",
    "It is about one server, not about data. test_hot_keys.py compares it.": "hotkeys",
    "It stops the server, or works on its files.":
        "bgrewriteaof bgsave kv.backup kv.restart save shutdown",
    "It is about the nodes of a cluster, which a single Redis does not have.":
        "asking cluster kv.clock kv.consistency kv.hints kv.leaders kv.leave kv.nodes kv.partitions "
        "kv.reclaim kv.remove kv.repair "
        "kv.replace kv.replication kv.ring kv.scrub kv.topology kv.weight kv.where "
        "readonly "
        "readwrite wait waitaof",
    "It shows or changes what only we store.": "kv.conflicts kv.evict kv.hpurge kv.versions",
    "It is not supported, or only in part.":
        "debug failover pfdebug pfselftest psync replconf replicaof slaveof sync",
    "It needs a second server (test_migrate.py), or a second client.":
        "function|kill migrate monitor script|kill",
    "It is about the script engine, not about data.":
        "function|dump function|flush function|list function|restore function|stats script|debug "
        "script|flush",
    "No package of Redis has its JSON module. tests/resp_kv/commands/json goes by the documentation.":
        "json.arrappend json.arrindex json.arrinsert json.arrlen json.arrpop json.arrtrim json.clear "
        "json.debug json.del json.forget json.get json.merge json.mget json.mset json.numincrby "
        "json.nummultby json.numpowby json.objkeys json.objlen json.resp json.set json.strappend json.strlen "
        "json.toggle json.type",
    "Help texts are our own.": "function|help object|help pubsub|help script|help xgroup|help xinfo|help",
}


def reason_for(exchange):
    """Return why the two replies may differ, or None."""
    return next((reason for reason, applies in KNOWN_DIFFERENCES.items() if applies(exchange)), None)


def keys_with_further_miss(commands):
    """Return the keys that FURTHER_MISS is about."""
    reads = [set(keys_of(words)) for words in commands
             if name_of(words) == "xread" and {b"BLOCK", b"$"} <= set(map(bytes.upper, words))]
    return {key for keys in reads if len(keys) > 1 for key in keys}
