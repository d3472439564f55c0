"""The scripts of a node: their texts by SHA-1, compiled once, and the one that runs."""

cimport cython
from cluster.placement.keys cimport WHOLE, key_slot
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport int64_t
from libc.string cimport memcmp
from resp_kv.resp.numbers cimport parse_integer

from cluster.errors import NeedsDisk
from resp_kv.commands.scripts.run import KILLED
from resp_kv.commands.scripts.shelf import NO_SCRIPTS
from resp_kv.errors import CommandError, NotAnInteger, ScriptKilled
from resp_kv.resp.values import Encoded
from resp_kv.scripting.lua import Lua, ScriptFailed, sha1

SCRIPTS_MAX = 10_000
FLAGS = "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"
SPELLED_OUT = {b"evalsha": b"eval", b"evalsha_ro": b"eval_ro"}
NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL."
BUSY = "BUSY Redis is busy running a script. You can only call %s KILL or SHUTDOWN NOSAVE."
NOT_BUSY = "NOTBUSY No scripts in execution right now."
UNKILLABLE = (
    "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait "
    "the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.")


cdef class Script:
    """`function` is the compiled body."""

    def __init__(self, text, sha, function, flags):
        self.text, self.sha, self.name, self.function = text, sha, sha.decode(), function
        self.read_only = "no-writes" in flags


@cython.final
cdef class Scripts:
    """`run_row(row, client, args)` runs a command to its end, `shortcut` those that need no more than their
    words; `shelf` has the scripts of other nodes."""

    def __init__(self, run_row, shortcut, shelf):
        self.run_row, self.shortcut, self.shelf = run_row, shortcut, shelf
        self.lua = Lua(shortcut)
        self.execute_in_lua = self.lua.state.execute
        self.known = {}             # sha -> Script, the one that was not used for the longest time first
        self.by_text = {}           # the same
        self.running = None         # the Run under way
        self.functions = None       # functions.py, from the first use on

    def answer(self, client, list args, bint by_sha, bint read_only):
        """Return the reply to EVAL or one of its variants. Raises CommandError, NeedsDisk."""
        keys, argv = keys_and_arguments(args)
        script = self.at_hand(args[1], len(args[1]), by_sha) or (
            self.find(args[1]) if by_sha else self.load(args[1]))
        if keys and not getattr(client, "is_guest", False):        # a leader has read them already
            client.keyspace.need(keys)
        return answered(self.evaluate(client, script, keys, argv, read_only, slots_for(client, keys)))

    cdef Script at_hand(self, const char* word, Py_ssize_t size, bint by_sha):
        """Return the compiled Script of this SHA-1 or text, or None."""
        cdef bytes latest
        if self.latest is not None:
            latest = self.latest.sha if by_sha else self.latest.text
            if PyBytes_GET_SIZE(latest) == size and memcmp(PyBytes_AS_STRING(latest), word, size) == 0:
                return self.latest
        cdef Script script = (self.known if by_sha else self.by_text).get(word[:size])
        return None if script is None else self.find(script.sha)

    cpdef Script load(self, bytes text):
        """The Script. Raises CommandError."""
        cdef Script script = self.by_text.get(text)
        if script is not None:
            return self.find(script.sha)
        flags, body = without_shebang(text)
        try:
            script = Script(text, sha1(text), self.lua.compile(body, b"@user_script"), flags)
        except ScriptFailed as failure:
            raise CommandError(f"ERR Error compiling script (new function): {failure.text}") from None
        while len(self.known) >= SCRIPTS_MAX:
            del self.by_text[self.known.pop(next(iter(self.known))).text]
        self.known[script.sha] = self.by_text[text] = self.latest = script
        self.shelf.share_new(text)
        return script

    def spelled_out(self, words):
        """EVALSHA of a script that is known here as an EVAL, for a node that may not know it. The text of an
        EVAL is known from then on, as if it had run here."""
        name = SPELLED_OUT.get(words[0].lower())
        if name is None:
            if words[0].lower() in SPELLED_OUT.values() and words[1] not in self.by_text:
                self.shelf.note(words[1])
            return words
        script = self.known.get(words[1].lower())
        text = self.shelf.scripts.get(words[1].lower()) if script is None else script.text
        return words if text is None else [name, text, *words[2:]]

    def knows(self, sha):
        return sha.lower() in self.known or sha.lower() in self.shelf.scripts

    cpdef Script find(self, bytes sha):
        """The Script of a SHA-1. Raises CommandError."""
        cdef Script script = self.known.pop(sha, None) or self.known.pop(sha.lower(), None)
        if script is None and sha.lower() in self.shelf.scripts:
            return self.load(self.shelf.scripts[sha.lower()])
        if script is None:
            raise CommandError(NO_SCRIPT)
        self.known[script.sha] = self.latest = script
        return script

    cpdef bytes evaluate(self, client, Script script, list keys, list argv, bint read_only, slots):
        cdef Run run = Run.__new__(Run)
        run.prepare(client, self.run_row, read_only or script.read_only, slots, script.name)
        return self.execute(run, client, script.function, keys, argv)

    def execute(self, Run run, client, function, list keys, list argv, bint of_library=False):
        """The encoded reply. Raises CommandError, NeedsDisk."""
        return client.on_the_spot(
            self.execute_now, run, client, function, keys, argv, client.resp, of_library)

    cpdef bytes execute_now(self, Run run, client, function, list keys, list argv, int resp, bint of_library):
        """The same, where the caller has seen to it that reads wait for the disk."""
        before, self.running = self.running, run
        self.shortcut.begin(run, client)
        try:
            reply = self.execute_in_lua(run, function, keys, argv, resp, of_library)
        except ScriptFailed as failure:
            if run.killed and run.instant is not None:
                raise ScriptKilled(described(failure, run.name)) from None
            if run.must_wait:
                raise NeedsDisk from None
            run.note_reply(failure.text)
            raise CommandError(described(failure, run.name)) from None
        finally:
            self.running = before
            self.shortcut.begin(None, None)
            if run.looked_ns != run.began_ns and run.node.own_script is not None:
                run.node.own_script.ended(run)
        if run.killed and run.instant is not None:     # it has caught the error, and returned
            raise ScriptKilled(KILLED.decode())
        if run.must_wait:
            raise NeedsDisk
        if run.last_error is not None and reply.startswith(b"-"):
            run.note_reply(reply.decode(errors="surrogateescape"))
        return reply

    @property
    def killer(self):
        """The command whose KILL ends what runs."""
        return "FUNCTION" if self.running is not None and self.running.command else "SCRIPT"

    def busy(self):
        """The error for others while one runs for long."""
        return CommandError(BUSY % self.killer)

    def kill(self, killer):
        if self.running is None:
            raise CommandError(NOT_BUSY)
        if self.running.wrote and self.running.instant is None:        # a leader only stages writes
            raise CommandError(UNKILLABLE)
        if killer != self.killer:
            raise self.busy()
        self.running.killed = True

    def flush(self):
        """Everywhere."""
        self.shelf.forget_scripts()
        self.shelf.tell(NO_SCRIPTS)

    def forget(self):
        self.known.clear()
        self.by_text.clear()
        self.latest = None


cpdef tuple keys_and_arguments(list args):
    """([key, ...], [argument, ...]) behind their number. Raises CommandError."""
    cdef bytes text = args[2]
    cdef int64_t count
    if not parse_integer(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), &count):
        raise NotAnInteger
    if count > len(args) - 3:
        raise CommandError("ERR Number of keys can't be greater than number of args")
    if count < 0:
        raise CommandError("ERR Number of keys can't be negative")
    return args[3:3 + count], args[3 + count:]


cpdef answered(bytes reply):
    """A reply that a script has encoded. Raises the CommandError that it is."""
    if reply.startswith(b"-"):
        raise CommandError(reply[1:-2].decode(errors="surrogateescape"))
    return Encoded(reply)


cpdef slots_for(client, list keys):
    """The slots whose keys a script may touch; None: any."""
    if client.node.traffic.replicated and client.keyspace.database < WHOLE:
        return frozenset([key_slot(<bytes>key, len(key)) for key in keys[:1]])
    return None


def described(failure, name):
    if failure.source is None:
        return f"{failure.text} script: {name}"
    return f"{failure.text} script: {name}, on {failure.source}:{failure.line}."


def without_shebang(text):
    """(flags, the text with an empty first line). Raises CommandError."""
    if not text.startswith(b"#!"):
        return frozenset(), text
    line, end, rest = text.partition(b"\n")
    if not end:
        raise CommandError("ERR Invalid script shebang")
    words = line.decode(errors="replace").split()
    if words[0] != "#!lua":
        raise CommandError(f"ERR Unexpected engine in script shebang: {words[0]}")
    flags = set()
    for word in words[1:]:
        name, _, value = word.partition("=")
        if name != "flags":
            raise CommandError(f"ERR Unknown lua shebang option: {word}")
        flags.update(flag for flag in value.split(",") if flag)
    for flag in sorted(flags.difference(FLAGS)):
        raise CommandError(f"ERR Unexpected flag in script shebang: {flag}")
    return frozenset(flags), b"\n" + rest
