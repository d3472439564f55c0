"""Libraries of functions: Lua code that a node keeps, with names to call it by.

A library runs once, when it is loaded, and registers its functions then. They share its local variables. The
code is kept with the data, so that the functions are there after a restart.
"""

import logging
import re
from typing import NamedTuple

from resp_kv.commands.read_port import refusal_of_write_flag
from resp_kv.commands.scripts.named_keys import may_find_keys
from resp_kv.commands.scripts.run import Run
from resp_kv.commands.scripts.scripts import FLAGS
from resp_kv.errors import CommandError
from resp_kv.scripting.lua import ScriptFailed

log = logging.getLogger("resp_kv.scripting")

BAD_NAME = ("ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one "
            "character long")
LIBRARIES_MAX = 1000
LOAD_MS_MAX = 500
TOO_LONG = b"FUNCTION LOAD timeout"


class Function(NamedTuple):
    """`body` is the function of Lua; `library` the name of its library."""

    name: str
    body: object
    library: str
    description: str | None
    flags: tuple
    may_find_keys: bool


class Loading(Run):
    """A library that is being loaded: no commands, only functions to register."""

    def __init__(self, client, library, code):
        super().__init__(client)
        self.refuses_all = "ERR redis.call/pcall can only be called inside a script invocation"
        self.library, self.functions = library, {}
        self.may_find_keys = may_find_keys(code)

    def look(self):
        return TOO_LONG if self.running_ms > LOAD_MS_MAX else super().look()

    def register(self, name, body, description, *flags):
        name = name.decode(errors="replace")
        if not re.fullmatch(r"\w+", name, re.ASCII):
            return BAD_NAME
        if name in self.functions:
            return "ERR Function already exists in the library"
        flags = tuple([flag.decode(errors="replace") for flag in flags])
        if not set(flags).issubset(FLAGS):
            return "ERR unknown flag given"
        self.functions[name] = Function(
            name, body, self.library, None if description is None else description.decode(errors="replace"),
            flags, self.may_find_keys)
        return None


class Functions:
    """`scripts` has the Lua state; `shelf` keeps the code, and has that of other nodes."""

    def __init__(self, scripts, shelf):
        self.scripts, self.shelf, self.seen = scripts, shelf, None
        self.libraries = {}          # name -> its code
        self.functions = {}          # lower-case name -> Function

    def follow(self, client):
        """Load what has come onto the shelf without this: at another node, or before the last start."""
        if self.seen == self.shelf.changes:
            return
        codes, self.seen = self.codes(), self.shelf.changes
        for name in [*self.libraries, *codes]:
            code = codes.get(name)
            if self.libraries.get(name) == code:
                continue
            self.forget(name)
            try:
                if code is not None:
                    self.add(client, code, replace=True)
            except CommandError as error:
                log.warning("library %s of another node cannot be loaded here: %s", name, error.text)

    def codes(self):
        """{name: code} of all libraries, also of those that could not be loaded here."""
        return {name: code for name, (_, code) in self.shelf.libraries.items() if code is not None}

    def keep(self, codes):
        self.seen = None                   # if it is not kept, what the shelf has is loaded anew
        self.shelf.put(codes)
        self.seen = self.shelf.changes

    def load(self, client, code, replace):
        """The name of the library. Raises CommandError, and then all is as before."""
        name, _ = header_of(code)
        if self.is_repeated(client, name, code) and name in self.libraries:
            self.shelf.confirm([name])
        else:
            self.add(client, code, replace)
            self.keep({name: code})
        return name

    def is_repeated(self, client, name, code):
        """Return whether a cluster client asks for a change that it has just made at another master."""
        return self.shelf.is_unconfirmed(name, code) and client.node.others.is_cluster_client(client)

    def restore(self, client, codes, policy):
        """All of these libraries or none: `append` to what is there, `replace` those of the same names, or
        `flush` everything first. Raises CommandError."""
        before, names = (self.libraries.copy(), self.functions), set()
        try:
            if policy == "flush":
                self.libraries, self.functions = {}, {}
            for code in codes:
                name, _ = header_of(code)
                is_repeated = name not in names and self.is_repeated(client, name, code)
                names.add(self.add(client, code, policy == "replace" or is_repeated))
        except CommandError as error:
            self.libraries, self.functions = before
            raise CommandError(error.text.replace("'", "")) from None         # (as Redis words it here)
        self.keep({name: self.libraries.get(name) for name in {**before[0], **self.libraries}
                   if self.libraries.get(name) != before[0].get(name)})
        self.shelf.confirm(list(self.shelf.libraries) if policy == "flush" else names)

    def add(self, client, code, replace):
        name, body = header_of(code)
        if name in self.libraries and not replace:
            raise CommandError(f"ERR Library '{name}' already exists")
        if len(self.libraries) >= LIBRARIES_MAX and name not in self.libraries:
            raise CommandError(f"ERR there are {LIBRARIES_MAX} libraries, and no more are possible")
        loaded = self.loaded(client, name, body)
        for function in loaded.values():
            other = self.functions.get(function.name.lower())
            if other is not None and other.library != name:
                raise CommandError(f"ERR Function {function.name} already exists")
        self.forget(name)
        self.libraries[name] = code
        self.functions.update((function.name.lower(), function) for function in loaded.values())
        return name

    def loaded(self, client, name, body):
        """{name: Function} that the code registers."""
        lua = self.scripts.lua
        try:
            chunk = lua.compile(body, b"@user_function")
        except ScriptFailed as failure:
            raise CommandError(f"ERR Error compiling function: {failure.text}") from None
        loading = Loading(client, name, body)
        lua.asked(lua.open_library, True)
        try:
            lua.state.execute(loading, chunk, [], [], 2, True)
        except ScriptFailed as failure:
            raise CommandError(f"ERR Error registering functions: {failure.text}") from None
        finally:
            lua.asked(lua.open_library, False)
        if not loading.functions:
            raise CommandError("ERR No functions registered")
        return loading.functions

    def forget(self, name):
        self.libraries.pop(name, None)
        self.functions = {key: one for key, one in self.functions.items() if one.library != name}

    def delete(self, client, name):
        if self.is_repeated(client, name, None):
            self.shelf.confirm([name])
            return
        if name not in self.codes():
            raise CommandError("ERR Library not found")
        self.forget(name)
        self.keep({name: None})

    def flush(self):
        self.libraries, self.functions = {}, {}
        self.keep(dict.fromkeys(self.codes()))
        self.shelf.confirm(list(self.shelf.libraries))

    def of(self, name):
        """[Function, ...] of a library."""
        return [one for one in self.functions.values() if one.library == name]

    def find(self, name):
        function = self.functions.get(name.decode(errors="replace").lower())
        if function is None:
            raise CommandError("ERR Function not found")
        return function

    def call(self, client, args, function, keys, argv, read_only, slots):
        """The encoded reply to the FCALL in `args`. Raises CommandError."""
        may_write = "no-writes" not in function.flags
        if read_only and may_write:
            raise CommandError(refusal_of_write_flag(args[0]))
        run = Run(client, read_only=not may_write, slots=slots, name=function.name)
        run.command = args
        run.flags = function.flags
        return self.scripts.execute(run, client, function.body, keys, argv, of_library=True)


def header_of(code):
    """(name of the library, code with an empty first line) of code that begins with #!lua name=..."""
    line, end, rest = code.partition(b"\n")
    if not line.startswith(b"#!"):
        raise CommandError("ERR Missing library metadata")
    if not end:
        raise CommandError("ERR Invalid library metadata")
    engine, *words = line.decode(errors="replace").split()
    engine = engine.removeprefix("#!")
    name = None
    for word in words:
        if not word.startswith("name="):
            raise CommandError(f"ERR Invalid metadata value given: {word}")
        if name is not None:
            raise CommandError("ERR Invalid metadata value, name argument was given multiple times")
        name = word.removeprefix("name=").strip("\"'")
    if name is None:
        raise CommandError("ERR Library name was not given")
    if not re.fullmatch(r"\w+", name, re.ASCII):
        raise CommandError(BAD_NAME)
    if engine.lower() != "lua":
        raise CommandError(f"ERR Engine '{engine}' not found")
    return name, b"\n" + rest
