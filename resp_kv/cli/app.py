"""The `resp-kv` command; `resp-kv --help` lists what follows it.

`serve` reads its own arguments, because they are redis-server's and not options that a parser of
options could know. Whatever is wrong ends in one line on standard error and exit code 1,
or 64 for a mistake on the command line.

A command imports what `status` does not need, since loading is most of the time that `status` takes.
"""

import json
import sys
from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer
from typer.completion import get_completion_script

import resp_kv
from resp_kv.cli import pod
from resp_kv.cli.address_options import address_list
from resp_kv.cli.backups import commands as backups
from resp_kv.cli.command_line import hide_secrets
from resp_kv.cli.connecting.urls import split_url
from resp_kv.cli.failure import Failure, UsageFailure, told
from resp_kv.cli.output import say, tell
from resp_kv.cli.running import bench as benches
from resp_kv.cli.running import reclaim as reclaims
from resp_kv.cli.running import repair as repairs
from resp_kv.cli.running import scrub as scrubs
from resp_kv.cli.running import status as statuses
from resp_kv.cli.running import top as tops
from resp_kv.cli.running import topology
from resp_kv.cli.running import where as places
from resp_kv.cli.usage import Commands

app = typer.Typer(
    name="resp-kv", cls=Commands, no_args_is_help=True, add_completion=True, rich_markup_mode="rich",
    context_settings={"help_option_names": ["--help", "-h"]},
    pretty_exceptions_enable=False,          # they show local variables, and passwords are some
    help="A durable, larger-than-memory key-value store behind the Redis protocol.",
)

Json = Annotated[bool, typer.Option("--json", help="Print JSON instead of text.")]

app.add_typer(topology.app, name="cluster")
app.add_typer(pod.app, name="pod", hidden=True)


def main() -> None:
    """Entry point of `resp-kv` and of `python -m resp_kv`."""
    hide_secrets()
    with told(as_json="--json" in sys.argv):
        app()


def _print_version(wanted: bool) -> None:
    if wanted:
        say(f"resp-kv {resp_kv.__version__} (as Redis {resp_kv.REDIS_VERSION})")
        raise typer.Exit


@app.callback()
def _common(
    version: Annotated[
        bool, typer.Option("--version", "-v", callback=_print_version, is_eager=True,
                           help="Print the version and exit.")
    ] = False,
) -> None:
    pass


@app.command(
    context_settings={"allow_extra_args": True, "ignore_unknown_options": True},
    options_metavar="[FILE.conf] [--directive value ...]",
)
def serve(context: typer.Context,
          as_json: Annotated[bool, typer.Option("--json", help="Write the log as JSON.")] = False) -> None:
    """Run one node until it is told to stop.

    Takes a configuration file and directives as redis-server does: the command line wins over the
    file. Example: resp-kv serve my.conf --port 6380 --maxmemory 1gb

    With --test-config it only reads the configuration, and says what is wrong with it. With --new-cluster
    a node that has no data and no other node in cluster-seeds founds a cluster.
    """
    from resp_kv.cli import serving

    serving.serve(context.args + ["--json"] * as_json)


@app.command()
def status(
    at: topology.At = topology.HERE, password: topology.Password = "",
    as_json: Json = False,
    watch: Annotated[bool, typer.Option("--watch", help="Refresh every second.")] = False,
) -> None:
    """Show the health of every node, and what needs attention.

    Exit code 0: healthy; 2: something needs attention; 1: the node does not answer.
    """
    raise typer.Exit(statuses.status(at, password, as_json, watch))


@app.command()
def top(at: topology.At = topology.HERE, password: topology.Password = "", as_json: Json = False) -> None:
    """Show the live load of all nodes, their most expensive commands and hottest keys, until Ctrl-C."""
    tops.top(at, password, as_json)


@app.command()
def bench(
    at: topology.At = topology.HERE, password: topology.Password = "",
    seconds: Annotated[float, typer.Option(min=0.1, help="How long.")] = 10,
    clients: Annotated[int, typer.Option(min=1, max=1000, help="Connections, spread over the nodes.")] = 50,
    pipeline: Annotated[int, typer.Option(min=1, max=1000, help="Commands that are sent at once.")] = 1,
    keys: Annotated[int, typer.Option(min=1, help="Different keys.")] = 100_000,
    size: Annotated[int, typer.Option(min=1, help="Bytes of a value.")] = 100,
    reads: Annotated[float, typer.Option(min=0, max=1, help="Share of GET; the others are SET.")] = 0.5,
    as_json: Json = False,
) -> None:
    """Put load on a node or a cluster, and report throughput, latency, errors and stalls.

    The keys are named resp-kv-bench:N and expire after an hour.
    """
    benches.bench(at, password, benches.Load(clients, seconds, pipeline, keys, size, reads), as_json)


@app.command()
def doctor(
    at: topology.At = topology.HERE, password: topology.Password = "",
    as_json: Json = False,
) -> None:
    """Check this machine and all nodes for common problems, and say how to fix them.

    Exit code 0: nothing was found; 2: something was.
    """
    from resp_kv.cli.running import doctor as doctors

    raise typer.Exit(doctors.doctor(at, password, as_json))


@app.command()
def where(
    key: str, at: topology.At = topology.HERE, password: topology.Password = "",
    db: Annotated[int, typer.Option("--db", help="Its database.")] = 0,
    as_json: Json = False,
) -> None:
    r"""Show the replicas of a key, and the version that each one holds.

    The key may have escapes such as \xff, as the tools and the console print it.
    """
    places.where(key, db, at, password, as_json)


@app.command()
def hints(at: topology.At = topology.HERE, password: topology.Password = "", as_json: Json = False) -> None:
    """Show the hints: writes that wait for a node that was down.

    Exit code 2: a node that is up could not be asked.
    """
    raise typer.Exit(repairs.hints(at, password, as_json))


@app.command()
def repair(
    at: topology.At = topology.HERE,
    password: topology.Password = "",
    accept_loss: Annotated[bool, typer.Option(
        "--accept-loss", help="Instead, let nodes that have lost writes go on without the replicas that are "
        "down. What only those have is missing until they return.")] = False,
    as_json: Json = False,
) -> None:
    """Compare all replicas now, and repair the differences.

    Exit code 0: all are the same; 2: some could not be compared, or a node does not answer.
    """
    if accept_loss:
        raise typer.Exit(repairs.accept_loss(at, password, as_json))
    raise typer.Exit(repairs.repair(at, password, as_json))


@app.command()
def scrub(at: topology.At = topology.HERE, password: topology.Password = "", as_json: Json = False) -> None:
    """Check the tables of all nodes for damage now.

    Exit code 0: there is none, or it was mended; 2: some is left, or a node does not answer.
    """
    raise typer.Exit(scrubs.scrub(at, password, as_json))


@app.command()
def reclaim(
    at: topology.At = topology.HERE,
    password: topology.Password = "",
    stop: Annotated[bool, typer.Option("--stop", help="End the reclaiming that is under way.")] = False,
    as_json: Json = False,
) -> None:
    """Free the disk space of deleted and expired data on all nodes now.

    Exit code 0: all nodes have freed what can go; 2: a node was left out, or has not finished.
    """
    raise typer.Exit(reclaims.reclaim(at, password, stop, as_json))


@app.command()
def config(
    redis_conf: Annotated[Path, typer.Option("--from", metavar="redis.conf", help="A file made for Redis.")],
    as_json: Json = False,
) -> None:
    """Show what would differ with a redis.conf. Exit code 0: a node starts with it; 2: it does not."""
    from resp_kv.cli import from_redis

    raise typer.Exit(from_redis.explain(redis_conf, as_json))


@app.command()
def local(
    nodes: Annotated[
        int | None, typer.Option("--nodes", show_default="3", help="How many nodes.")
    ] = None,
    port: Annotated[
        int | None,
        typer.Option("--port", show_default="7001",
                     help="Port of the first node; the others follow.")
    ] = None,
    folder: Annotated[
        Path, typer.Option("--dir", help="Folder of the cluster: node-1, node-2, ... are in it.")
    ] = Path("./data/local"),
    dc: Annotated[
        str | None,
        typer.Option("--dc", metavar="NAME:NUMBER,...",
                     help="Data centres and their nodes, such as a:3,b:2.")
    ] = None,
    weight: Annotated[
        str | None,
        typer.Option("--weight", metavar="NUMBER,...",
                     help="Share of the data of each node, such as 1,1,2.")
    ] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option("--set", metavar="'DIRECTIVE VALUE'",
                     help="A directive for all nodes; may be repeated.")
    ] = None,
    wait: Annotated[
        float, typer.Option("--wait", help="Seconds within which the nodes must be ready.")
    ] = 60.0,
    stop: Annotated[
        bool, typer.Option("--stop", help="Stop all nodes of --dir and exit.")
    ] = False,
    as_json: Json = False,
    standalone: Annotated[
        bool | None,
        typer.Option("--standalone/--no-standalone", show_default=False,
                     help="Make all databases whole, and tell no client of the cluster.")
    ] = None,
    sentinel: Annotated[
        bool | None,
        typer.Option("--sentinel/--no-sentinel", show_default=False,
                     help="Let each node answer as a Sentinel, on its port plus 20000.")
    ] = None,
    dev: Annotated[
        bool | None,
        typer.Option("--dev/--no-dev", show_default=False,
                     help="Unless --set says otherwise: a console on each node's port plus 7500. A later "
                          "--set keeps the other directives.")
    ] = None,
) -> None:
    """Run a whole cluster on this machine until Ctrl-C.

    Again on the same --dir, it starts the nodes that are missing and leaves the others alone.
    """
    from resp_kv.cli.destinations import check_folder
    from resp_kv.cli.local import cluster as local_cluster
    from resp_kv.cli.local.layout import Wish

    if stop:
        local_cluster.stop(folder, as_json)
    else:
        check_folder(folder)
        wish = Wish(nodes, port, dc, weight, tuple(settings or ()), standalone, sentinel, dev)
        raise typer.Exit(local_cluster.local(folder, wish, wait, as_json))


@app.command("import")
def import_(
    source: Annotated[
        str, typer.Argument(metavar="URL|FILE", help="redis://:password@host:6379; with /3, that database. "
                                                     "Or an RDB file; - reads one from standard input.")],
    target: Annotated[
        str, typer.Option("--to", metavar="URL", help="The node that takes the data; with /1, into "
                                                     "that database.")
    ] = "redis://127.0.0.1:6379",
    db: Annotated[int | None, typer.Option("--db", min=0, help="Only this database of the source.")] = None,
    as_json: Json = False,
    delete: Annotated[bool, typer.Option(
        "--delete", help="Also delete from the target what the source does not have.")] = False,
    all_databases: Annotated[bool, typer.Option(
        "--all-databases", help="With --delete or --start-over: in every database.")] = False,
    merge: Annotated[bool, typer.Option(
        "--merge", help="Overwrite the target's keys of the same name, and keep its others.")] = False,
    resume: Annotated[bool, typer.Option(
        "--resume", help="Finish an import into a target that no application has used since.")] = False,
    follow: Annotated[bool, typer.Option(
        "--follow", help="Attach as a replica, and apply all writes until the switch.")] = False,
    switch: Annotated[bool, typer.Option(
        "--switch", help="With --follow: catch up and switch, or have the running import do so.")] = False,
    detach: Annotated[bool, typer.Option(
        "--detach", help="With --follow: end it without catching up, as when the source is lost.")] = False,
    start_over: Annotated[bool, typer.Option(
        "--start-over", help="With --follow: empty the target and copy again, even after a switch.")] = False,
) -> None:
    """Copy a running Redis or Valkey, or what is in a dump.rdb: all types, expiry times, databases.

    The source keeps running and is only read. A target with keys needs --delete,
    --merge or --resume. With --follow, applications pause only for the switch.
    """
    from resp_kv.cli.transfer import importing, loading

    if (switch or detach) and (not follow or (detach and (switch or delete))):
        raise UsageFailure(
            "--switch and --detach need --follow, and --detach takes neither --switch nor --delete")
    if start_over and (not follow or detach):
        raise UsageFailure("--start-over needs --follow, and does not go with --detach")
    if merge and (delete or follow):
        raise UsageFailure("--merge goes with neither --delete nor --follow")
    if resume and (delete or merge or follow):
        raise UsageFailure("--delete, --merge and --follow resume by themselves: leave out --resume")
    if all_databases and not (delete or start_over):
        raise UsageFailure("--all-databases needs --delete or --start-over")
    if follow and "://" not in source:
        raise UsageFailure("--follow needs a running server: write redis://HOST:PORT")
    if follow:
        from resp_kv.cli.transfer.follow import command, replacing

        options = replacing.Options(delete or start_over, switch, start_over, all_databases or db is not None)
        command.follow(source, target, db, as_json, options, detach=detach)
    elif "://" in source:
        importing.import_from(source, target, db, as_json, delete=delete, merge=merge,
                              all_databases=all_databases, resume=resume)
    elif source == "-" or Path(source).exists():
        loading.import_file(source, target, db, as_json, delete=delete, merge=merge,
                            all_databases=all_databases, resume=resume)
    else:
        split_url(target)                  # a space may have made the end of its password the source
        raise Failure(f"there is no file {source}. To copy from a running server, write redis://HOST:PORT")


@app.command()
def export(
    file: Annotated[str, typer.Argument(help="The file to write, in RDB format.")],
    source: Annotated[
        str, typer.Option("--from", metavar="URL", help="A node; with /3, that database alone.")
    ] = "redis://127.0.0.1:6379",
    match: Annotated[
        str | None, typer.Option("--match", metavar="PATTERN", help="Keys, such as user:*")] = None,
    scan: Annotated[
        bool, typer.Option("--scan", help="Needs no disk at the nodes, but can split transactions.")
    ] = False,
    as_json: Json = False,
) -> None:
    """Export a running node or cluster to one RDB file.

    Load it into a cluster of any size with resp-kv import FILE, or into Redis.
    """
    from resp_kv.cli.destinations import check_file
    from resp_kv.cli.transfer import exporting

    check_file(file)
    count = exporting.export(source, file, match, scan)
    tell(as_json, {"keys": count, "file": file}, f"{count} keys are in {file}")


app.command()(backups.backup)
app.command()(backups.restore)


@app.command()
def autoscale(
    policy: Annotated[
        Path, typer.Option("--policy", metavar="FILE", help="When to grow and shrink: docs/scale.md.")],
    folder: Annotated[
        Path, typer.Option("--dir", help="Folder of a cluster that resp-kv local has made.")
    ] = Path("./data/local"),
    at: Annotated[
        str, typer.Option("--at", metavar="HOST:PORT,...", callback=address_list,
                          help="Nodes to ask first.")] = "",
    password: Annotated[str, typer.Option("--password", envvar="REDISCLI_AUTH",
                                          help="Of the default user.")] = "",
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only say what would be done.")] = False,
    as_json: Json = False,
) -> None:
    """Add nodes when the load rises, and remove them when it falls."""
    from resp_kv.cli import autoscale as autoscaling

    autoscaling.autoscale(policy, folder, at, password, dry_run, as_json)


@app.command()
def check(
    directory: Annotated[Path, typer.Argument(help="A data directory.")],
    salvage: Annotated[
        Path | None,
        typer.Option("--salvage", metavar="TARGET",
                     help="Put what can still be read into this new directory, and list what is lost.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Verify every byte of a data directory that no server is using."""
    from resp_kv.cli import inspection
    from resp_kv.cli.destinations import check_folder

    if salvage is None:
        inspection.check(directory, as_json)
    else:
        check_folder(salvage)
        inspection.salvage(directory, salvage, as_json)


@app.command()
def clock(
    directory: Annotated[Path, typer.Argument(help="A data directory.")],
    heal: Annotated[
        str | None,
        typer.Option("--heal", metavar="MOMENT",
                     help="Move future timestamps back to: 'now', or for further nodes the number "
                          "that the first one printed.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Find or correct future timestamps in the data of a stopped node."""
    from resp_kv.cli import clock as clocks

    if heal is None:
        clocks.show(directory, as_json=as_json)
    else:
        clocks.heal(directory, heal, as_json=as_json)


@app.command()
def dump(file: Annotated[Path, typer.Argument(help="A log, table or manifest.")],
         as_json: Json = False) -> None:
    """Print what a file of a data directory holds, as lines of text."""
    from resp_kv.cli import inspection

    inspection.dump(file, as_json)


class Shell(StrEnum):
    BASH = "bash"
    ZSH = "zsh"
    FISH = "fish"


@app.command()
def completion(shell: Shell, as_json: Json = False) -> None:
    """Print the completion script for bash, zsh or fish."""
    script = get_completion_script(prog_name="resp-kv", complete_var="_RESP_KV_COMPLETE", shell=shell.value)
    print(json.dumps({"script": script}) if as_json else script)
