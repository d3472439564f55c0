"""EVAL and EVALSHA: a script runs as one command, and nothing else runs meanwhile.

On a cluster it runs at the leader of its keys, as a transaction does, if those lie in one slot or a whole
database. Otherwise it is recorded (routing/recording). What it has written leaves when it ends.
"""

from functools import partial

from resp_kv.commands.scripts.scripts import EVAL, EVAL_RO, EVALSHA, EVALSHA_RO, scripts_of
from resp_kv.commands.table import COMMANDS, arg, command

BASE = "noscript no_mandatory_keys stale movablekeys"
ARGUMENTS = [arg("numkeys", "integer"), arg("key", "key", key_spec=0, flags=["optional", "multiple"]),
             arg("arg", "string", flags=["optional", "multiple"])]
script_command = partial(command, group="scripting", acl_categories=("@slow", "@scripting"),
                         complexity="Depends on the script that is executed.")


def kill_anywhere(client, killer):
    """End the script that runs at this node, or else at another one. `killer` is "SCRIPT" or "FUNCTION".
    Raises CommandError."""
    scripts, remote = scripts_of(client.node), client.node.host.remote_scripts
    if scripts.running is None and remote is not None and client.may_wait:
        yield from remote.kill(client, killer)
    else:
        scripts.kill(killer)


script_command("eval", arity=-3, flags=BASE, since="2.6.0", args=[arg("script", "string"), *ARGUMENTS],
               summary="Runs a Lua script.", body=EVAL)
script_command("evalsha", arity=-3, flags=BASE, since="2.6.0", args=[arg("sha1", "string"), *ARGUMENTS],
               summary="Runs a Lua script that was given before, by its SHA-1.", body=EVALSHA)
script_command("eval_ro", arity=-3, flags=f"readonly {BASE}", since="7.0.0",
               args=[arg("script", "string"), *ARGUMENTS],
               summary="Runs a Lua script that may not write.", body=EVAL_RO)
script_command("evalsha_ro", arity=-3, flags=f"readonly {BASE}", since="7.0.0",
               args=[arg("sha1", "string"), *ARGUMENTS],
               summary="Runs a Lua script that was given before and may not write, by its SHA-1.",
               body=EVALSHA_RO)

for _name in (b"eval", b"evalsha"):
    COMMANDS[_name].is_write = True          # it may: so there must be room, and keys are locked in a cluster
