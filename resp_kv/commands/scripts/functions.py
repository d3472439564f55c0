"""FUNCTION and FCALL: Lua code that the node keeps, with names to call it by."""

from functools import partial

from resp_kv.commands.help import help_command, wrong_subcommand
from resp_kv.commands.library_quorum import after_change, before_change
from resp_kv.commands.parsing import integer
from resp_kv.commands.scripts.eval import ARGUMENTS, BASE, kill_anywhere, script_command
from resp_kv.commands.scripts.libraries import Functions
from resp_kv.commands.scripts.scripts import (
    FLAGS,
    answered,
    keys_and_arguments,
    scripts_of,
    slots_for,
)
from resp_kv.commands.table import COMMANDS, arg, command, container
from resp_kv.errors import CommandError
from resp_kv.pattern import matches
from resp_kv.resp.values import OK, SetOf, Simple

container("function", group="scripting", since="7.0.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about libraries of Lua functions.")
library_command = partial(command, group="scripting", since="7.0.0", acl_categories=("@slow", "@scripting"))
changing = partial(command, group="scripting", since="7.0.0",
                   acl_categories=("@write", "@slow", "@scripting"),
                   tips=("request_policy:all_shards", "response_policy:all_succeeded"))
NAME = arg("library-name", "string")
BAD_COUNT = "ERR Bad number of keys provided"


def functions_of(client):
    """The node's Functions, with what was loaded elsewhere or in an earlier run."""
    scripts = scripts_of(client.node)
    if scripts.functions is None:
        scripts.functions = Functions(scripts, scripts.shelf)
    scripts.functions.follow(client)
    return scripts.functions


def called(client, args, read_only):
    functions = functions_of(client)
    function = functions.find(args[1])
    integer(args[2], BAD_COUNT)
    keys, argv = keys_and_arguments(args)
    slots = slots_for(client, keys)
    if function.may_find_keys and slots:
        client.keyspace.expect_unnamed_keys()
    client.keyspace.need(keys)
    return answered(functions.call(client, args, function, keys, argv, read_only, slots))


@script_command("fcall", arity=-3, flags=BASE, since="7.0.0", args=[arg("function", "string"), *ARGUMENTS],
                summary="Calls a function of a library.")
def fcall(client, args):
    return called(client, args, read_only=False)


@script_command("fcall_ro", arity=-3, flags=f"readonly {BASE}", since="7.0.0",
                args=[arg("function", "string"), *ARGUMENTS],
                summary="Calls a function of a library that may not write.")
def fcall_ro(client, args):
    return called(client, args, read_only=True)


COMMANDS[b"fcall"].is_write = True


@changing("function|load", arity=-3, flags="write denyoom noscript",
          complexity="O(1) (considering compilation time is redundant)",
          args=[arg("replace", "pure-token", "REPLACE", flags=["optional"]), arg("function-code", "string")],
          summary="Adds a library; its first line is `#!lua name=NAME`.")
def load(client, args):
    for word in args[2:-1]:
        if word.upper() != b"REPLACE":
            raise CommandError(f"ERR Unknown option given: {word.decode(errors='surrogateescape')}")
    yield from before_change(client)
    name = functions_of(client).load(client, args[-1], len(args) > 3)
    yield from after_change(client)
    return name


@changing("function|delete", arity=3, flags="write noscript", args=[NAME], summary="Deletes a library.")
def delete(client, args):
    yield from before_change(client)
    functions_of(client).delete(client, args[2].decode(errors="replace"))
    yield from after_change(client)
    return OK


@changing("function|flush", arity=-2, flags="write noscript",
          complexity="O(N) where N is the number of functions deleted",
          args=[arg("flush-type", "oneof", flags=["optional"], args=[
              arg("async", "pure-token", "ASYNC"), arg("sync", "pure-token", "SYNC")])],
          summary="Deletes all libraries.")
def flush(client, args):
    if len(args) > 3:
        raise wrong_subcommand(args)
    if len(args) == 3 and args[2].upper() not in (b"ASYNC", b"SYNC"):
        raise CommandError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
    yield from before_change(client)
    functions_of(client).flush()
    yield from after_change(client)
    return OK


@library_command("function|list", arity=-2, flags="noscript", tips=("nondeterministic_output_order",),
                 complexity="O(N) where N is the number of functions",
                 args=[arg("library-name-pattern", "string", "LIBRARYNAME", flags=["optional"]),
                       arg("withcode", "pure-token", "WITHCODE", flags=["optional"])],
                 summary="The libraries and their functions.")
def list_libraries(client, args):
    pattern, with_code, words = None, False, iter(args[2:])
    for word in words:
        if word.upper() == b"WITHCODE" and not with_code:
            with_code = True
        elif word.upper() == b"LIBRARYNAME" and pattern is None:
            pattern = next(words, None)
            if pattern is None:
                raise CommandError("ERR library name argument was not given")
        else:
            raise CommandError(f"ERR Unknown argument {word.decode(errors='surrogateescape')}")
    functions = functions_of(client)
    return [described(functions, name, with_code) for name in functions.libraries
            if pattern is None or matches(pattern, name.encode())]


def described(functions, name, with_code):
    library = {"library_name": name, "engine": "LUA", "functions": [
        {"name": one.name, "description": one.description,
         "flags": SetOf([Simple(flag) for flag in FLAGS if flag in one.flags])}
        for one in functions.of(name)]}
    return library | ({"library_code": functions.libraries[name]} if with_code else {})


@library_command("function|stats", arity=2, flags="noscript allow_busy",
                 tips=("nondeterministic_output", "request_policy:all_shards", "response_policy:special"),
                 summary="What runs now, and how many functions there are.")
def stats(client, args):
    functions = functions_of(client)
    running = functions.scripts.running
    if running is not None and not running.command:
        raise functions.scripts.busy()
    return {
        "running_script": running_elsewhere(client, functions) if running is None else {
            "name": running.name, "command": running.command, "duration_ms": running.running_ms},
        "engines": {"LUA": {"libraries_count": len(functions.libraries),
                            "functions_count": len(functions.functions)}},
    }


def running_elsewhere(client, functions):
    """Describe the function that another node runs, or return None. Its keys and arguments stay there."""
    remote = client.node.host.remote_scripts
    found = remote and remote.running_function(function.name for function in functions.functions.values())
    if not found:
        return None
    name, running_ms = found
    return {"name": name, "command": ["fcall", name], "duration_ms": running_ms}


@library_command("function|kill", arity=2, flags="noscript allow_busy",
                 tips=("request_policy:all_shards", "response_policy:one_succeeded"),
                 summary="Ends the function that runs. A single node refuses that once it has written.")
def kill(client, args):
    yield from kill_anywhere(client, "FUNCTION")
    return OK


help_command("function", since="7.0.0", acl_categories=("@slow", "@scripting"))
