"""Keyspace notifications: which events commands cause, and the messages that tell of them.

A command is not asked what it does. The state of its keys before and after it says which of them it has
changed, and its name says what that is called. So every command with keys has its events, and one that
changed nothing has none.

Each event goes to two channels, of which notify-keyspace-events chooses:

    __keyspace@DB__:KEY      the name of the event     (K)
    __keyevent@DB__:EVENT    the name of the key       (E)

Source: Redis's documentation of keyspace notifications.
"""

from itertools import takewhile

OF_GROUP = {"string": "$", "bitmap": "$", "hyperloglog": "$", "list": "l", "set": "s", "hash": "h",
            "sorted-set": "z", "geo": "z", "stream": "t", "json": "d"}
NAMES = {
    **dict.fromkeys(("mset", "msetex", "msetnx", "setnx", "setex", "psetex", "getset", "bitop"),
                    ("$", "set")),
    **dict.fromkeys(("incr", "decr", "incrby", "decrby"), ("$", "incrby")),
    **dict.fromkeys(("pfadd", "pfmerge"), ("$", "pfadd")),
    **dict.fromkeys(("unlink", "getdel", "delex", "delifeq", "kv.del"), ("g", "del")),
    **dict.fromkeys(("pexpire", "expireat", "pexpireat"), ("g", "expire")),
    "bitfield": ("$", "setbit"), "kv.set": ("$", "set"),
    "lpushx": ("l", "lpush"), "rpushx": ("l", "rpush"), "sort": ("l", "sortstore"),
    "hmset": ("h", "hset"), "hsetnx": ("h", "hset"), "hgetdel": ("h", "hdel"),
    "zincrby": ("z", "zincr"), "geoadd": ("z", "zadd"), "georadius": ("z", "georadiusstore"),
    "georadiusbymember": ("z", "georadiusstore"),
    "xgroup|create": ("t", "xgroup-create"), "xgroup|destroy": ("t", "xgroup-destroy"),
    "xgroup|setid": ("t", "xgroup-setid"), "xgroup|createconsumer": ("t", "xgroup-createconsumer"),
    "xgroup|delconsumer": ("t", "xgroup-delconsumer"),
    **dict.fromkeys(("xack", "xclaim", "xautoclaim", "xreadgroup", "migrate", "xackdel", "xdelex"), None),
    "restore-asking": ("g", "restore"), "json.forget": ("d", "json.del"),
}
# What happens to the first and the second key of commands that do different things to them.
PAIRS = {
    "rename": (("g", "rename_from"), ("g", "rename_to")),
    "renamenx": (("g", "rename_from"), ("g", "rename_to")),
    "move": (("g", "move_from"), ("g", "move_to")),
    "copy": (None, ("g", "copy_to")),
    "smove": (("s", "srem"), ("s", "sadd")),
    "rpoplpush": (("l", "rpop"), ("l", "lpush")),
    "brpoplpush": (("l", "rpop"), ("l", "lpush")),
}
ENDS = {b"LEFT": "l", b"RIGHT": "r", b"MIN": "min", b"MAX": "max"}
ZADD_OPTIONS = frozenset((b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR"))
LEAVING = frozenset(("del", "rename_from", "move_from", "json.del"))


class Events:
    """`publish(channel, message, db, key)`; `chosen` is the value of notify-keyspace-events."""

    def __init__(self, publish, chosen=""):
        self.publish, self.chosen = publish, chosen

    @property
    def wanted(self):
        """Without K or E there is no channel to tell of anything."""
        return bool(self.chosen) and ("K" in self.chosen or "E" in self.chosen)

    def notify(self, letter, event, db, key, publish=None):
        if letter not in self.chosen:
            return
        event, publish = event.encode(), publish or self.publish
        if "K" in self.chosen:
            publish(b"__keyspace@%d__:%b" % (db, key), event, db, key)
        if "E" in self.chosen:
            publish(b"__keyevent@%d__:%b" % (db, event), key, db, key)

    def channels_of(self, letter, event, db, key):
        channels = []
        self.notify(letter, event, db, key, lambda channel, *_: channels.append(channel))
        return channels


def events_of(row, args, place, existed, exists, has_deadline, field_events=None):
    """[(letter, event), ...] of a changed key, the `place`-th of its command, in Redis's order. Commands on
    field deadlines name their `field_events`, since the state of the key does not show them."""
    if (not existed and not exists) or row.group == "scripting":         # (its commands have told)
        return []
    found = [("n", "new")] if exists and not existed else []
    found += [("h", event) for event in field_events or ()]
    name = name_of(row, args, place, exists, has_deadline) if field_events is None else None
    if name is not None and (exists or name[1] in LEAVING or not stores(row)):
        found.append(name)
    if exists and has_deadline and sets_deadline(row, args):
        found.insert(len(found) - (row.name == "msetex"), ("g", "expire"))     # MSETEX tells of it first
    if not exists and (name is None or name[1] not in LEAVING):
        found.append(("g", "del"))
    return found


def name_of(row, args, place, exists, has_deadline):
    if row.name in PAIRS:
        return PAIRS[row.name][place]
    if row.name == "getex":
        return ("g", "expire" if has_deadline else "persist") if exists else None
    if row.name in ("lmove", "blmove"):
        end = ENDS.get(args[3 + place].upper(), "l")
        return "l", end + ("push" if place else "pop")
    if row.name in ("lmpop", "blmpop", "zmpop", "bzmpop"):
        end = next(ENDS[word.upper()] for word in reversed(args) if word.upper() in ENDS)
        return ("l", end + "pop") if "lmpop" in row.name else ("z", "zpop" + end)
    if row.name in ("expire", "pexpire", "expireat", "pexpireat"):
        return ("g", "expire") if exists else None
    if row.name == "zadd" and b"INCR" in takewhile(ZADD_OPTIONS.__contains__, map(bytes.upper, args[2:])):
        return "z", "zincr"
    if row.name in NAMES:
        return NAMES[row.name]
    return OF_GROUP.get(row.group, "g"), row.name[row.name[:2] in ("bl", "br", "bz"):]


def stores(row):
    """Whether an empty result deletes the key and does nothing else."""
    return "store" in row.name or row.name in ("sort", "bitop", "georadius", "georadiusbymember")


def sets_deadline(row, args):
    if row.name not in ("set", "kv.set", "msetex"):
        return row.name in ("setex", "psetex")
    options = args[2 + 2 * int(args[1]):] if row.name == "msetex" else args[3:]
    return any(word.upper() in (b"EX", b"PX", b"EXAT", b"PXAT") for word in options)
