"""Commands as rules name them: one, a subcommand, or all of a category."""

from functools import cached_property

from resp_kv.users.rules import UNKNOWN, RuleError

CATEGORIES = (
    "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin "
    "fast slow blocking dangerous connection transaction scripting json"
).split()
# What Redis 8 and Valkey 9 have and we do not. Rules may name it, so that their ACL files load.
ABSENT = frozenset(
    b"""
    @array @bloom @cms @cuckoo @search @tdigest @timeseries @topk arcount ardel ardelrange arget
    argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan arseek arset
    client|capa client|import-source clusterscan cluster|cancelslotmigrations cluster|flushslot
    cluster|getslotmigrations cluster|migrateslots cluster|migration cluster|slot-stats cluster|syncslots
    commandlog digest increx script|show trimslots vadd vcard vdim vemb vgetattr vinfo vismember
    vlinks vrandmember vrange vrem vsetattr vsim xcfgset xidmprecord xnack
    """.split()
)
# These were ABSENT in a release, so stored rules may name any subcommand of theirs.
ONCE_ABSENT = (b"hotkeys|",)
MODULE_COMMANDS = (b"bf.", b"cf.", b"cms.", b"ft.", b"tdigest.", b"topk.", b"ts.")


class Catalogue:
    """`commands` is the command table, {name: row}. `size`: greater than the number of any command."""

    def __init__(self, commands):
        self.commands = commands
        self.size = 1 + max((row.number for row in self.rows()), default=0)

    def rows(self):
        """All commands, and their subcommands."""
        for row in self.commands.values():
            yield row
            yield from row.subcommands.values()

    @cached_property
    def of_category(self):
        found = {name.encode(): [] for name in CATEGORIES}
        for row in self.rows():
            for category in row.acl_categories:
                found[category[1:].encode()].append(row)
        return {name: numbers_of(rows) for name, rows in found.items()}

    def lacks(self, name):
        """Whether it is a command or @category that only Redis or Valkey has, unlike a typing error."""
        command, _, subcommand = name.partition(b"|")
        row = self.commands.get(command)
        if row is None:
            return command in ABSENT or command.startswith(MODULE_COMMANDS)
        return (name in ABSENT or name.startswith(ONCE_ABSENT)) and subcommand not in row.subcommands

    def find(self, name):
        """The row of `get` or `config|get`. Raises RuleError."""
        container, *children = name.lower().split(b"|")
        row = self.commands.get(container)
        if row is not None and children:
            row = row.subcommands.get(children[0]) if len(children) == 1 else None
        if row is None:
            raise RuleError(UNKNOWN)
        return row

    def in_category(self, name):
        """The numbers of a category's commands, and of their subcommands. Raises RuleError."""
        try:
            return self.of_category[name.lower()]
        except KeyError:
            raise RuleError(UNKNOWN) from None


def numbers_of(rows):
    """Return the numbers of these commands and of their subcommands."""
    return [one.number for row in rows for one in (row, *row.subcommands.values())]
