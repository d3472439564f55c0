"""Every subcommand that talks to nodes, with what it must say to a cluster of three.

In a row, {at} and {url} lead to the first node, {first} and {last} are announced addresses, {new}
is an unused path, and {inputs} is the folder of the fixture of that name. The node that is down is {last}.
"""

from typing import NamedTuple

KEYS = 40
# These read files, or start nodes of their own.
WITHOUT_CONNECTION = ("check", "clock", "completion", "config", "dump", "local", "pod prepare", "serve")
REFUSED = "cannot connect to {last}.*: connection refused"


class Row(NamedTuple):
    """An outcome is an exit code, None for a tool that keeps running, and a pattern for the output. `down` is
    None where it equals `well`. `rejected` is the exit code after a wrong password or a missing right."""

    words: str
    well: tuple
    down: tuple | None = None
    rejected: int | None = 1


ROWS = {
    "status": Row("--at {at}", (0, "healthy"), (2, "{last} is down")),
    "top": Row("--json --at {at}", (0, '("version".*){{3}}'), (0, REFUSED)),
    "doctor": Row("--at {at}", (0, "3 nodes: nothing to fix"), (2, "{last} is down.*and 2 nodes"), 2),
    "hints": Row("--at {at}", (0, "no writes wait"), (0, "{last} was not asked: " + REFUSED)),
    "repair": Row("--at {at}", (0, "24 of 24 copies"), (2, "{last} was not reached: " + REFUSED)),
    "repair --accept-loss": Row("--at {at}", (0, "no node waits"), (0, "{last} was not asked")),
    "scrub": Row("--at {at}", (0, "on 3 nodes"), (2, "on 2 nodes.*{last} was not checked: " + REFUSED)),
    "reclaim": Row("--at {at}", (0, "on 3 nodes"), (2, "on 2 nodes.*{last} was not reached: " + REFUSED)),
    "import": Row("{inputs}/dump.rdb --to {url} --merge --json", (0, '"complete": true')),
    "import --follow": Row("{redis} --start-over --switch --to {url}/3 --db 0", (0, "switch")),
    "restore": Row("{inputs}/backups --to {url}", (0, f"{KEYS} keys of")),
    "export": Row("{new} --match key:* --from {url}", (0, f"{KEYS} keys are in")),
    "where": Row("key:1 --at {at}", (0, "( written .*){{3}}"), (0, "{last}[^\n]*no answer")),
    "backup": Row("{new} --at {at}", (0, "3 nodes"), (0, "{last}")),
    "bench": Row("--seconds 0.2 --clients 3 --keys 9 --json --at {at}", (0, '"errors": {{}}[^\n]*\n$'),
                 (0, "{last} was not reached")),
    "autoscale": Row("--policy {inputs}/policy.toml --dir {inputs} --dry-run --at {at}",
                     (None, "first time.*dc1"), (None, "{last}[^\n]* down"), None),
    "pod stop": Row("{inputs} --at {at}", (0, "cannot leave, and keeps its data: 3 copies"),
                    (1, "stops after waiting 0 s, although " + REFUSED)),
    "cluster status": Row("--watch --at {at}", (0, "( up .*){{3}}in place"), (0, "{last}[^\n]* down ")),
    "cluster leave": Row("{first} --plan --force --at {at}", (0, "would move")),
    "cluster remove": Row("{last} --plan --force --at {at}", (1, "{last} is up"), (0, "would move")),
    "cluster replace": Row("{last} {first} --plan --at {at}", (1, "{last} is up"), (1, "add a node")),
    "cluster weight": Row("{first} 1 --watch --at {at}", (0, "in place")),
    "cluster replication": Row("3 --watch --at {at}", (0, "in place")),
    "cluster abort": Row("--at {at}", (0, "in place")),
    "cluster upgrade": Row("--at {at}", (0, "already"), (1, "{last} does not answer")),
    "cluster recover": Row("{stopped} --dead {last}", (1, "{last} is running"), (0, "decide now")),
    "cluster restart": Row("--at {at}", (0, "3 of 3"), (None, "waiting: " + REFUSED)),
}
