"""What a client sends for an Operation, and what the replies mean.

    GET                      GET; KV.GET of a key that may have siblings; HGETALL of a hash
    SET  DEL  FLUSH          SET, DEL or KV.DEL, FLUSHDB: blind writes
    PUT  BURY                KV.SET and KV.DEL with the context of an earlier read: causal writes
    INCR                     INCR
    ADD  TAKE                HSET of a new field with HINCRBY of the field COUNT; HDEL
    SEE  STORE  SWAP  DROP   GET, SET, GETSET and DEL, of which only the replies are judged (linear.py)
    EXPIRE  PERSIST          PEXPIREAT and PERSIST

Each operation has a connection of its own. It selects the database of its own number, and all databases are
the same one (observed.py). So the number goes with the command to whichever node runs it.
"""

import hiredis

from tests.resp_kv.rig import ReplyError, encode
from tests.sim.checkers import COUNT, Violation
from tests.sim.clock import EPOCH_MS
from tests.sim.history import NO, OK, UNKNOWN

GREETINGS = 2
EXPECTED_ERRORS = ("NOQUORUM ", "TIMEOUT ", "CLUSTERDOWN ", "REFILLING ", "NOGROUP ", "ERR ")


class Call:
    """The connection of one operation."""

    def __init__(self, operation, commands, read_level):
        self.operation, self.number = operation, operation.number
        write_level = "QUORUM" if operation.kind == "GET" else operation.level
        commands = [("SELECT", operation.number), ("KV.CONSISTENCY", "READ", read_level, "WRITE", write_level,
                                                   "TIMEOUT", operation.timeout_ms), *commands]
        self.is_read_as_job = False
        self.request = b"".join([encode(*words) for words in commands])
        self.reader, self.replies, self.count = hiredis.Reader(replyError=ReplyError), [], len(commands)

    def take(self, output):
        """Return (result, text of the error, replies) once all replies have come, else None."""
        self.reader.feed(output)
        while (reply := self.reader.gets()) is not False:
            self.replies.append(reply)
        if len(self.replies) < self.count:
            return None
        assert self.replies[:GREETINGS] == [b"OK"] * GREETINGS, self.replies
        replies = self.replies[GREETINGS:]
        errors = [str(reply) for reply in replies if isinstance(reply, ReplyError)]
        if not errors or errors[0].startswith("BUSYGROUP "):
            return OK, None, replies
        if not errors[0].startswith(EXPECTED_ERRORS) or "internal error" in errors[0]:
            operation = self.operation
            raise Violation(f"a client was told {errors[0]}", operation.key, [operation], operation.start_us)
        is_refused = len(errors) == len(replies) and not any(map(leaves_open, errors))
        return NO if is_refused else UNKNOWN, errors[0], None


def leaves_open(error):
    """Return whether a command that ended in this error may take effect."""
    return "may still take effect" in error or (
        error.startswith("TIMEOUT ") and not error.endswith("nothing was done"))


def is_plain_get(operation):
    return operation.kind == "GET" and operation.key.mode in ("single", "plain")


def commands_of(operation):
    """Return the words of each command of an operation on a string, or on a key of mode bag."""
    kind, key = operation.kind, operation.key.name
    if kind == "GET":
        return [("GET" if is_plain_get(operation) else "HGETALL" if operation.key.mode == "bag" else "KV.GET",
                 key)]
    if kind == "ADD":
        return [("HSET", key, operation.item, "here"), ("HINCRBY", key, COUNT, 1)]
    if kind == "SET" and operation.life_ms:
        return [("SET", key, operation.value, "PX", operation.life_ms)]
    return [{"SET": ("SET", key, operation.value),
             "DEL": ("DEL" if operation.number % 2 else "KV.DEL", key),
             "FLUSH": ("FLUSHDB",),
             "PUT": ("KV.SET", key, operation.value, "CONTEXT", operation.context),
             "BURY": ("KV.DEL", key, "CONTEXT", operation.context),
             "INCR": ("INCR", key),
             "TAKE": ("HDEL", key, operation.item),
             "SEE": ("GET", key),
             "STORE": ("SET", key, operation.value),
             "SWAP": ("GETSET", key, operation.value),
             "DROP": ("DEL", key),
             "EXPIRE": ("PEXPIREAT", key, EPOCH_MS + operation.deadline_ms),
             "PERSIST": ("PERSIST", key)}[kind]]
