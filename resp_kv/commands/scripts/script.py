"""SCRIPT: the scripts that a node knows, and the one that runs."""

from functools import partial

from resp_kv.commands.help import help_command
from resp_kv.commands.other_nodes import propagate
from resp_kv.commands.scripts.debugger import note_debug_mode
from resp_kv.commands.scripts.eval import kill_anywhere
from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.commands.table import arg, command, container
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

container("script", group="scripting", since="2.6.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about Lua scripts.")
script_command = partial(command, group="scripting", acl_categories=("@slow", "@scripting"))
EVERYWHERE = ("request_policy:all_nodes", "response_policy:all_succeeded")


@script_command("script|load", arity=3, flags="noscript stale", since="2.6.0", tips=EVERYWHERE,
                args=[arg("script", "string")],
                complexity="O(N) with N being the length in bytes of the script body.",
                summary="Keeps a script without running it; answers its SHA-1.")
def load(client, args):
    scripts = scripts_of(client.node)
    script = scripts.load(args[2])
    scripts.shelf.share(script)
    yield from propagate(client)
    return script.sha


@script_command("script|exists", arity=-3, flags="noscript", since="2.6.0",
                tips=("request_policy:all_shards", "response_policy:agg_logical_and"),
                args=[arg("sha1", "string", flags=["multiple"])],
                complexity="O(N) with N being the number of scripts to check.",
                summary="Which of these scripts are known.")
def exists(client, args):
    return [int(scripts_of(client.node).knows(sha)) for sha in args[2:]]


@script_command("script|flush", arity=-2, flags="noscript", since="2.6.0", tips=EVERYWHERE,
                history=(("6.2.0", "ASYNC and SYNC."),),
                args=[arg("flush-type", "oneof", flags=["optional"], since="6.2.0", args=[
                    arg("async", "pure-token", "ASYNC"), arg("sync", "pure-token", "SYNC")])],
                complexity="O(N) with N being the number of scripts in cache",
                summary="Forgets all scripts.")
def flush(client, args):
    if len(args) > 3 or (len(args) == 3 and args[2].upper() not in (b"ASYNC", b"SYNC")):
        raise CommandError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
    scripts_of(client.node).flush()
    yield from propagate(client)
    return OK


@script_command("script|kill", arity=2, flags="noscript allow_busy", since="2.6.0",
                tips=("request_policy:all_shards", "response_policy:one_succeeded"),
                summary="Ends the script that runs. A single node refuses that once it has written.")
def kill(client, args):
    yield from kill_anywhere(client, "SCRIPT")
    return OK


@script_command("script|debug", arity=3, flags="noscript", since="3.2.0",
                args=[arg("mode", "oneof", args=[arg(name.lower(), "pure-token", name)
                                                 for name in ("YES", "SYNC", "NO")])],
                summary="Not offered: YES and SYNC are refused, and then so is EVAL until NO.")
def debug(client, args):
    mode = args[2].upper()
    if mode not in (b"YES", b"SYNC", b"NO"):
        raise SyntaxFault("ERR Use SCRIPT DEBUG YES/SYNC/NO")
    if client.may_wait:            # inside a transaction, it was noted when it was queued
        note_debug_mode(client, args)
    if mode != b"NO":
        raise CommandError("ERR resp-kv has no debugger for scripts; redis.log() writes to the server's log")
    return OK


help_command("script", since="5.0.0", acl_categories=("@slow", "@scripting"))
