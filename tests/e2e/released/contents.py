"""What a node shows of its data: the read commands that are recorded with a fixture, and their replies."""

from tests.e2e.released.release import ask, pairs

UNORDERED = {"SMEMBERS": sorted, "HGETALL": pairs}
READS = {
    "none": [["GET"]], "string": [["GET"]], "hash": [["HGETALL"], ["HLEN"]], "set": [["SMEMBERS"], ["SCARD"]],
    "list": [["LRANGE", 0, -1], ["LLEN"]], "zset": [["ZRANGE", 0, -1, "WITHSCORES"], ["ZCARD"]],
    "stream": [["XRANGE", "-", "+"], ["XLEN"]], "ReJSON-RL": [["JSON.GET"]],
}


def reads_of(link, key):
    """Return the commands that show a key whole. The link has selected the key's database."""
    kind = ask(link, "TYPE", key)
    commands = [[name, key, *rest] for name, *rest in (["TYPE"], ["PEXPIRETIME"], *READS[kind])]
    if key.startswith("siblings"):
        commands.append(["KV.GET", key])
    if key.startswith("fields"):
        fields = sorted(ask(link, "HKEYS", key))
        commands.append(["HPEXPIRETIME", key, "FIELDS", len(fields), *fields])
    if kind == "stream":
        commands.append(["XINFO", "GROUPS", key])
        commands += [["XPENDING", key, pairs(row)["name"]] for row in ask(link, "XINFO", "GROUPS", key)]
    return commands


def reply_to(link, command):
    return UNORDERED.get(command[0], lambda reply: reply)(ask(link, *command))


def record(link, keys, others):
    """Return [[command, reply], ...] for `keys`, which are {database: names}, and for the other commands."""
    recorded = []
    for database, names in keys.items():
        ask(link, "SELECT", database)
        commands = [["SELECT", database], *[command for key in names for command in reads_of(link, key)]]
        recorded += [[command, reply_to(link, command)] for command in commands]
    return recorded + [[command, reply_to(link, command)] for command in (["SELECT", 0], *others)]


def differences(link, recorded):
    """Return (command, recorded reply, reply) for each command whose reply is not the recorded one."""
    replies = [(command, expected, reply_to(link, command)) for command, expected in recorded]
    return [each for each in replies if each[1] != each[2]]


def live_keys(recorded):
    """Return {database: sorted names} of the keys that KEYS lists: those whose newest sibling has a value."""
    keys = {}
    for command, reply in recorded:
        if command[0] == "SELECT":
            names = keys.setdefault(command[1], set())
        elif (command[0] == "TYPE" and reply != "none") or (command[0] == "KV.GET" and any(reply[1][:1])):
            names.add(command[1])
    return {database: sorted(names) for database, names in keys.items()}
