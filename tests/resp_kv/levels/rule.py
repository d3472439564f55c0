"""The rule of docs/levels.md for three replicas in one data centre, and the forms that a command can take."""

from hashlib import sha1
from typing import NamedTuple

from resp_kv.commands.routes import Route
from tests.resp_kv.levels.examples import SCRIPT

MAJORITY = 2
REPLICAS = {"ANY": 1, "ONE": 1, "LOCAL_ONE": 1, "TWO": 2, "QUORUM": 2, "LOCAL_QUORUM": 2, "EACH_QUORUM": 2,
            "SERIAL": 2, "THREE": 3, "ALL": 3}
SHA = sha1(SCRIPT.encode()).hexdigest()


def unmet_levels(read, write, alive, reads, writes, form):
    """Return the levels, as an error names them, that a command needs and cannot have. It is served if there
    are none."""
    needs = []
    if reads:
        needs.append((f"read level {read}", REPLICAS[read]))
    if writes:
        needs.append((f"write level {write}", REPLICAS[write]))
    elif form.may_write:
        needs.append((f"write level {write}", min(REPLICAS[write], MAJORITY)))
    if "SERIAL" in (read, write) and form.may_write and (reads or form.is_compound):
        needs.append(("level SERIAL", MAJORITY))
    return [name for name, replicas in needs if replicas > alive]


class Form(NamedTuple):
    """`commands` are sent together, and the reply of the one at `position` counts. `may_write` holds for
    write commands, WATCH, transactions and scripts, whatever they turn out to do."""

    commands: list
    position: int
    may_write: bool
    is_compound: bool = False


def may_write(row):
    return row.is_write or row.route == Route.WATCH


def alone(row, words, keys):
    return Form([words], 0, may_write(row))


def pipelined(row, words, keys):
    """Its neighbours need one level each, and use another key of its slot."""
    other = keys[0] + ":neighbour"
    return Form([("SET", other, 1), words, ("GET", other)], 1, may_write(row))


def in_multi(row, words, keys):
    if row.route == Route.WATCH or row.no_multi:
        return None
    return Form([("MULTI",), words, ("EXEC",)], 2, True, True)


def in_script(*call):
    def form(row, words, keys):
        is_read_only = call[0].endswith("_RO")
        if row.no_script or (is_read_only and row.is_write):
            return None
        return Form([(*call, len(keys), *keys, *words)], 0, not is_read_only, True)

    form.__name__ = call[0]
    return form


FORMS = (alone, pipelined, in_multi, in_script("EVAL", SCRIPT), in_script("EVAL_RO", SCRIPT))
OTHER_SCRIPTS = (in_script("EVALSHA", SHA), in_script("EVALSHA_RO", SHA), in_script("FCALL", "call"),
                 in_script("FCALL_RO", "call_ro"))
