"""The options of `resp-kv backup` and `restore`. What does the work is loaded only when it is needed."""

import os
from pathlib import Path
from typing import Annotated

import typer

from resp_kv.cli.address_options import member_name
from resp_kv.cli.backups.target import Target
from resp_kv.cli.failure import UsageFailure
from resp_kv.cli.output import warn
from resp_kv.cli.running.topology import HERE, At, Json, Password
from resp_kv.cli.signals import cleaning_up_on_signals


def backup(
    target: Annotated[str, typer.Argument(help="A folder, or a place such as s3://bucket/folder.")],
    at: At = HERE, password: Password = "",
    keep: Annotated[int, typer.Option("--keep", metavar="N", min=0, help="Remove all but the last N.")] = 0,
    every: Annotated[str, typer.Option("--every", metavar="TIME", help="Repeat, such as every 6h.")] = "",
    shown: Annotated[bool, typer.Option("--list", help="List the existing backups.")] = False,
    as_json: Json = False,
    verify: Annotated[bool, typer.Option(
        "--verify", help="Restore the existing backups in scratch space, and read everything.")] = False,
    name: Annotated[str, typer.Option(show_default="all", help="With --verify: this backup alone.")] = "",
    scratch: Annotated[Path | None, typer.Option(
        show_default="$TMPDIR", help="With --verify: a folder with room for one backup.")] = None,
) -> None:
    """Take an incremental backup of all nodes at one point in time.

    Nodes may be down, as long as each partition has a majority of complete replicas.
    """
    from resp_kv.cli.backups import points, taking
    from resp_kv.cli.destinations import check_folder

    if verify and (shown or keep or every):
        raise UsageFailure(
            "--verify checks the existing backups: run it without --list, --keep and --every")
    if (name or scratch) and not verify:
        raise UsageFailure("--name and --scratch need --verify")
    if shown:
        points.show(target, as_json)
    elif verify:
        from resp_kv.cli.backups import verifying

        if scratch:
            check_folder(scratch)
        if at != HERE:
            warn("--verify takes no new backup, so --at has no effect")
        with cleaning_up_on_signals(as_json):
            verifying.verify(target, name, scratch, as_json)
    else:
        if ":" not in target:
            check_folder(os.path.expanduser(target))       # as fsspec does
        with cleaning_up_on_signals(as_json):
            taking.backup(target, at, password, keep, every, as_json)


def restore(
    source: Annotated[str, typer.Argument(metavar="BACKUPS", help="The backup folder or URL.")],
    folder: Annotated[Path | None, typer.Argument(help="A new folder to start nodes from.")] = None,
    to: Annotated[str, typer.Option(metavar="URL", help="A running node, such as redis://host:6379.")] = "",
    name: Annotated[str, typer.Option(
        show_default="the last one", help="From backup --list. With --time, it names the cluster.")] = "",
    time: Annotated[str, typer.Option(help="Between two backups, such as 2026-12-24T18:30:00Z.")] = "",
    db: Annotated[int | None, typer.Option(min=0, help="With --to: this database alone.")] = None,
    key: Annotated[list[str] | None, typer.Option(help="With --to: this key alone; may be repeated.")] = None,
    match: Annotated[str | None, typer.Option(help="With --to: keys such as 'user:*'.")] = None,
    scratch: Annotated[Path | None, typer.Option(
        show_default="$TMPDIR", help="With --to: a folder with room for the whole backup.")] = None,
    node: Annotated[str, typer.Option(metavar="HOST:PORT", callback=member_name,
                                      help="With a folder: this node alone.")] = "",
    port: Annotated[int | None, typer.Option(
        min=1, max=55_000, help="First port of the backup's nodes on this machine.")] = None,
    as_json: Json = False,
) -> None:
    """Restore a backup into a running cluster of any size (--to), or into a new folder.

    With --to, keys of the same name are overwritten. All other keys stay as they are.
    """
    from resp_kv.cli.backups import merging, points, restoring
    from resp_kv.cli.destinations import check_folder
    from resp_kv.cli.local.layout import PORT

    selection = merging.Selection(db, tuple(key or ()), match)
    if bool(to) == bool(folder) or str(folder).startswith(("redis:", "rediss:", "unix:")):
        raise UsageFailure("give a destination: either --to redis://HOST:PORT, or a new folder")
    if folder and (selection != merging.Selection() or scratch):
        raise UsageFailure("--db, --key, --match and --scratch need --to: a folder always gets everything")
    if to and node:
        raise UsageFailure("--node needs a folder: with --to, the keys of all nodes are restored")
    if destination := folder or scratch:
        check_folder(destination)
    target = Target(source)
    point = points.choose(target, name, time)
    if to:
        merging.restore_into(target, point, to, selection, folder=scratch, port=port, as_json=as_json)
    else:
        with cleaning_up_on_signals(as_json):
            restoring.restore(target, point, folder, node, port or PORT, as_json)
