"""The scripts of a node: their texts by SHA-1, compiled once, and the one that runs."""

from cluster.errors import NeedsDisk
from resp_kv.commands.scripts.run import Run
from resp_kv.commands.scripts.shelf import NO_SCRIPTS
from resp_kv.errors import CommandError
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


class Script:
    """`function` is the compiled body."""

    __slots__ = ("text", "sha", "function", "flags", "draws")

    def __init__(self, text, sha, function, flags):
        self.text, self.sha, self.function, self.flags = text, sha, function, flags
        self.draws = b"random" in text


class Scripts:
    """`run_row(row, client, args)` runs a command to its end, `shortcut` those that need no more than their
    words; `shelf` has the scripts of other nodes."""

    def __init__(self, run_row, shortcut, shelf):
        self.run_row, self.shortcut, self.shelf = run_row, shortcut, shelf
        self.lua = Lua(shortcut)
        self.known = {}             # sha -> Script, the one that was not used for the longest time first
        self.by_text = {}           # the same
        self.running = None         # the Run under way
        self.functions = None       # functions.py, from the first use on

    def load(self, text):
        """The Script. Raises CommandError."""
        script = self.by_text.get(text)
        if script is not None:
            return self.find(script.sha)
        flags, body = without_shebang(text)
        try:
            script = Script(text, sha1(text), self.lua.compile(body, b"@user_script"), flags)
        except ScriptFailed as failure:
            raise CommandError(f"ERR Error compiling script (new function): {failure.text}") from None
        while len(self.known) >= SCRIPTS_MAX:
            del self.by_text[self.known.pop(next(iter(self.known))).text]
        self.known[script.sha] = self.by_text[text] = script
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

    def find(self, sha):
        """The Script of a SHA-1. Raises CommandError."""
        script = self.known.pop(sha, None) or self.known.pop(sha.lower(), None)
        if script is None and sha.lower() in self.shelf.scripts:
            return self.load(self.shelf.scripts[sha.lower()])
        if script is None:
            raise CommandError(NO_SCRIPT)
        self.known[script.sha] = script
        return script

    def evaluate(self, client, script, keys, argv, read_only, slots):
        run = Run(client, self.run_row, read_only=read_only or "no-writes" in script.flags, slots=slots,
                  name=script.sha.decode(), draws=script.draws)
        return self.execute(run, client, script.function, keys, argv)

    def execute(self, run, client, function, keys, argv, of_library=False):
        """The encoded reply. Raises CommandError, NeedsDisk."""
        before, self.running = self.running, run
        self.shortcut.begin(run, client)
        try:
            reply = client.on_the_spot(self.lua.execute, run, function, keys, argv, client.resp, of_library)
        except ScriptFailed as failure:
            if run.must_wait:
                raise NeedsDisk from None
            raise CommandError(described(failure, run.name)) from None
        finally:
            self.running = before
            self.shortcut.begin(None, None)
        if run.must_wait:
            raise NeedsDisk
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
        if self.running.wrote:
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
