"""KV.BACKUP: the files of a node as they were at one moment, for whoever copies them.

    KV.BACKUP START moment-ms                 at that Unix time in ms (0: now); answers when the copy is there
    KV.BACKUP CUT moment-ms hlc               adds the log up to that timestamp, and lists the files
    KV.BACKUP READ moment-ms file offset n    a piece of one file
    KV.BACKUP END moment-ms                   it is not needed any more

`resp-kv backup` gives all nodes of a cluster the same hlc. How a copy is made stands in
shell/storage/copies.py.
"""

from resp_kv.commands.parsing import integer
from resp_kv.commands.server.server import value_of
from resp_kv.commands.table import arg, command
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

PIECE_BYTES_MAX = 4 << 20
READ_POLL_MS = 1


@command(
    "kv.backup", arity=-3, flags="admin noscript no_async_loading no_multi", group="server",
    acl_categories=("@admin", "@slow", "@dangerous"), tips=("nondeterministic_output",),
    args=[arg("action", "oneof", args=[
        arg("start", "pure-token", "START"), arg("cut", "pure-token", "CUT"),
        arg("read", "pure-token", "READ"), arg("end", "pure-token", "END")]),
        arg("moment-ms", "integer"), arg("hlc", "integer", flags=["optional"]),
        arg("file", "string", flags=["optional"]),
        arg("offset", "integer", flags=["optional"]), arg("count", "integer", flags=["optional"])],
    complexity="START: O(N), N what is in memory",
    summary="Makes a copy of all files as they are at one moment, and reads it.",
)
def backup(client, args):
    action, host, moment_ms = args[1].upper(), client.node.host, integer(args[2])
    if action == b"START" and len(args) == 3:
        moment_ms, hlc = yield from value_of(host.begin_backup(moment_ms))
        shift_ms = max(client.node.now_ms - client.node.unix_ms, 0)
        return {"moment-ms": moment_ms, "hlc": hlc, "shift-ms": shift_ms}
    if action == b"CUT" and len(args) == 4 and integer(args[3]) >= 0:
        first, sequence, files = yield from value_of(host.cut_backup(moment_ms, integer(args[3])))
        return {"first-segment": first, "sequence": sequence, "files": [
            {"name": name, "bytes": size, "changed-ns": changed_ns} for name, size, changed_ns in files]}
    if action == b"READ" and len(args) == 6:
        offset, count = integer(args[4]), integer(args[5])
        if offset < 0 or not 0 < count <= PIECE_BYTES_MAX:
            raise CommandError(f"ERR a piece has 1 to {PIECE_BYTES_MAX} bytes")
        name = args[3].decode("ascii", "replace")
        return (yield from value_of(
            host.read_backup(moment_ms, name, offset, count), poll_ms=READ_POLL_MS))
    if action == b"END" and len(args) == 3:
        yield from value_of(host.end_backup(moment_ms))
        return OK
    raise SyntaxFault()
