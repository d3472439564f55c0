"""The scripts of a node: compiling those of its cache, the one that runs, and the body of EVAL."""

cimport cython
from cluster.placement.keys cimport WHOLE, key_slot
from cluster.storage.shared cimport Shared
from cpython.bytes cimport PyBytes_AS_STRING
from libc.stdint cimport int64_t
from resp_kv.commands.call cimport DONE, compiled, word, words
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport Arg

from cluster.errors import NeedsDisk
from resp_kv.commands.read_port import refusal_of_write_flag, was_made_read_only
from resp_kv.commands.scripts.cache import EVALUATED, LOADED
from resp_kv.commands.scripts.compiled import CompiledScripts
from resp_kv.commands.scripts.named_keys import may_find_keys
from resp_kv.commands.scripts.run import KILLED
from resp_kv.commands.scripts.shelf import NO_SCRIPTS, shelf_of
from resp_kv.errors import CommandError, NotAnInteger, ScriptKilled
from resp_kv.resp.values import Encoded
from resp_kv.scripting.lua import Lua, ScriptFailed

FLAGS = "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"
SHA_COMMANDS, TEXT_COMMANDS = (b"evalsha", b"evalsha_ro"), (b"eval", b"eval_ro")
NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL."
BUSY = "BUSY Redis is busy running a script. You can only call %s KILL or SHUTDOWN NOSAVE."
NOT_BUSY = "NOTBUSY No scripts in execution right now."
UNKILLABLE = (
    "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait "
    "the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.")


@cython.final
cdef class Scripts:
    """`shelf` has their texts."""

    def __init__(self, shelf, Traffic traffic):
        self.shelf, self.traffic, self.lua = shelf, traffic, Lua()
        self.execute_in_lua = self.lua.state.execute
        self.cache = shelf.scripts
        self.compiled = CompiledScripts(self.lua)
        self.cache.on_evicted = self.compiled.drop
        self.running = None         # the Run under way
        self.functions = None       # functions.py, from the first use on

    def load(self, bytes text):
        """Return the Script for a SCRIPT LOAD. Raises CommandError."""
        cdef Script script = self.cache.by_text.get(text)
        if script is None or script.name is None:
            return self.compile(text, LOADED)
        return self.cache.add(text, LOADED)

    cdef Script compile(self, bytes text, int origin):
        """Return the cached Script of a text, with its function. Raises CommandError."""
        flags, body = without_shebang(text)
        try:
            function, size = self.lua.compile_and_measure(body, b"@user_script")
        except ScriptFailed as failure:
            raise CommandError(f"ERR Error compiling script (new function): {failure.text}") from None
        cdef Script script = self.cache.add(text, origin)
        self.compiled.add(script, function, size, script.name is None)
        script.name = script.sha.decode()
        script.flags = flags if text.startswith(b"#!") else None
        script.read_only = "no-writes" in flags
        script.may_find_keys = self.traffic.replicated and may_find_keys(body)
        return script

    def spelled_out(self, args):
        """EVALSHA of a script that is known here as an EVAL, for a node that may not know it. The text of an
        EVAL is known from then on, as if it had run here."""
        name = args[0].lower()
        if name not in SHA_COMMANDS:
            if name in TEXT_COMMANDS:
                self.cache.add(args[1], EVALUATED)
            return args
        script = self.cache.peek(args[1])
        return args if script is None else with_text(args, script.text)

    def knows(self, sha):
        return self.cache.peek(sha) is not None

    def find(self, bytes sha):
        """The Script of a SHA-1, which may not be compiled. Raises CommandError."""
        script = self.cache.peek(sha)
        if script is None:
            raise CommandError(NO_SCRIPT)
        return script

    cpdef bytes evaluate(self, Call call, Script script, list keys, list argv, bint read_only, slots):
        """Return the encoded reply of a script. Its KEYS are fetched first, and whatever else it
        reads is read on the spot. Raises CommandError, NeedsDisk."""
        cdef Run run = Run.__new__(Run)
        cdef int resp = 3 if call.reply.resp3 else 2
        if script.function is None:
            script = self.compile(script.text, script.origin)
        function = script.function
        run.prepare(call, self.traffic, read_only or script.read_only, slots, script.name)
        run.flags = script.flags
        if read_only and not script.read_only:
            if script.flags is not None:
                raise CommandError(refusal_of_write_flag(word(call, 0)))
            run.is_on_replica = was_made_read_only(word(call, 0))
        if script.may_find_keys and slots:
            call.keyspace.expect_unnamed_keys()
        if keys:
            call.keyspace.need(keys)
        cdef Shared shared = call.keyspace.shared
        cdef bint was_synchronous = shared.synchronous
        shared.synchronous = True
        try:
            return self.execute_now(run, function, keys, argv, resp, False)
        finally:
            shared.synchronous = was_synchronous

    def execute(self, Run run, client, function, list keys, list argv, bint of_library=False):
        """The encoded reply. Raises CommandError, NeedsDisk."""
        return client.on_the_spot(self.execute_now, run, function, keys, argv, client.resp, of_library)

    cpdef bytes execute_now(self, Run run, function, list keys, list argv, int resp, bint of_library):
        """The same, where the caller has seen to it that reads wait for the disk."""
        before, self.running = self.running, run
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
            if run.looked_ns != run.began_ns and run.node.host.own_script is not None:
                run.node.host.own_script.ended(run)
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


def with_text(args, text):
    """Return an EVALSHA as the EVAL of a text. The name keeps its spelling, which read_port.py relies on."""
    return [args[0][:len(b"eval")] + args[0][len(b"evalsha"):], text, *args[2:]]


def scripts_of(node):
    """The node's Scripts; Lua is there from the first one on."""
    node = getattr(node, "real", node)           # (as a command over replicas sees it: context.pyx)
    if node.scripts is None:
        node.scripts = Scripts(shelf_of(node), node.traffic)
        node.scripts.lua.fit(node.config.sizing.limit_bytes)
    return node.scripts


cdef int run_script(Call call, bint by_sha, bint read_only) except -1:
    cdef Scripts scripts = call.node.scripts
    cdef Py_ssize_t keys_end = 3 + key_count(call.argv[2], call.argc)
    if scripts is None:
        scripts = scripts_of(call.node)
    cdef Script script = scripts.cache.use(call.argv[1].text, call.argv[1].size, by_sha)
    if script is None:
        if by_sha:
            raise CommandError(NO_SCRIPT)
        script = scripts.compile(word(call, 1), EVALUATED)
        scripts.shelf.share(script)
    cdef list keys = words(call, 3, keys_end)
    cdef bytes reply = scripts.evaluate(call, script, keys, words(call, keys_end, call.argc), read_only,
                                        slots_for(call, keys) if scripts.traffic.replicated else None)
    raise_if_error(reply)
    call.reply.raw(reply, len(reply))
    return DONE


cdef int eval_(Call call) except -1:
    return run_script(call, False, False)


cdef int evalsha(Call call) except -1:
    return run_script(call, True, False)


cdef int eval_ro(Call call) except -1:
    return run_script(call, False, True)


cdef int evalsha_ro(Call call) except -1:
    return run_script(call, True, True)


def keys_and_arguments(list args):
    """([key, ...], [argument, ...]) behind their number. Raises CommandError."""
    cdef Py_ssize_t count = key_count(Arg(<bytes>args[2], len(args[2])), len(args))
    return args[3:3 + count], args[3 + count:]


cdef Py_ssize_t key_count(Arg number, Py_ssize_t argc) except -1:
    cdef int64_t count
    if not parse_integer(number.text, number.size, &count):
        raise NotAnInteger
    if count > argc - 3:
        raise CommandError("ERR Number of keys can't be greater than number of args")
    if count < 0:
        raise CommandError("ERR Number of keys can't be negative")
    return count


def answered(bytes reply):
    """A reply that a script has encoded. Raises the CommandError that it is."""
    raise_if_error(reply)
    return Encoded(reply)


cdef int raise_if_error(bytes reply) except -1:
    if PyBytes_AS_STRING(reply)[0] == c"-":
        raise CommandError(reply[1:-2].decode(errors="surrogateescape"))
    return 0


cpdef slots_for(Call call, list keys):
    """The slots whose keys a script may touch; None: any."""
    if call.keyspace.database < WHOLE and (<Traffic?>call.node.traffic).replicated:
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
    parts = line.decode(errors="replace").split()
    if parts[0] != "#!lua":
        raise CommandError(f"ERR Unexpected engine in script shebang: {parts[0]}")
    flags = set()
    for option in parts[1:]:
        name, _, value = option.partition("=")
        if name != "flags":
            raise CommandError(f"ERR Unknown lua shebang option: {option}")
        flags.update(flag for flag in value.split(",") if flag)
    for flag in sorted(flags.difference(FLAGS)):
        raise CommandError(f"ERR Unexpected flag in script shebang: {flag}")
    return frozenset(flags), b"\n" + rest


EVAL = compiled(eval_, False, True)
EVALSHA = compiled(evalsha, False, True)
EVAL_RO = compiled(eval_ro, False, True)
EVALSHA_RO = compiled(evalsha_ro, False, True)
