"""The whole command table at each level, with three, two and one node, against the rule (rule.py).

CI runs each command at each pair of levels with three, two and one node, in one of its forms. The forms, the
kinds of database and the situations with as many nodes take turns.
`-m long` runs all forms in every case.
"""

from itertools import count, cycle, product

import pytest

from cluster.quorum.levels import code_of
from resp_kv.commands import load
from resp_kv.commands.routes import Route
from tests.resp_kv.levels.examples import CONTENTS, EXAMPLES, LIBRARY, SCRIPT, WITHOUT_A_LEVEL
from tests.resp_kv.levels.rule import FORMS, OTHER_SCRIPTS, REPLICAS, unmet_levels
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import ReplyError
from tests.sizes import slow

DATABASES = {"spread": (0, 3), "whole": (1, 2)}            # the one that is used, and one for MOVE
USUAL = ("ONE", "QUORUM", "ALL")
PAIRS = [*product(USUAL, USUAL), ("QUORUM", "ANY"), ("SERIAL", "SERIAL"), ("SERIAL", "ONE"),
         ("ONE", "SERIAL"),
         *[(level, level) for level in ("TWO", "THREE", "LOCAL_ONE", "LOCAL_QUORUM", "EACH_QUORUM")]]
# Node 0 leads. Each situation is (the nodes that run, the one that is asked).
SITUATIONS = [((0, 1, 2), 1), ((0, 1), 0), ((0, 1), 1), ((1, 2), 2), ((0,), 0), ((1,), 1)]
QUICK = {("QUORUM", "ONE", (1,), 1), ("ALL", "QUORUM", (0, 1), 1), ("ONE", "ALL", (1, 2), 2)}


def by_connection(node, read, write):
    return [("KV.CONSISTENCY", "READ", read, "WRITE", write)]


def by_user(node, read, write):
    node.rig.config.set([("user-consistency", f"app READ {read} WRITE {write}")])
    return [("AUTH", "app", "secret")]


def by_directive(node, read, write):
    """The directives do not take SERIAL. Their way into `defaults` is tested with real nodes."""
    if "SERIAL" in (read, write):
        return by_connection(node, read, write)
    node.coordinator.defaults.read_level = code_of(read, writing=False)
    node.coordinator.defaults.write_level = code_of(write, writing=True)
    return []


class Trial:
    """One example in one form, on keys of its own."""

    tags = count()

    def __init__(self, example, form, others):
        tag = f"{{{next(self.tags)}}}"
        self.example, self.name = example, f"{form.__name__}: {' '.join(example.words)}"
        self.keys = [tag + key for key in example.keys]
        words = [tag + word if word in CONTENTS else others.get(word, word) for word in example.words]
        self.form = form(example.row, words, self.keys or [tag])

    def setting_up(self):
        return [line.replace("@", key) for key in self.keys for line in CONTENTS[key.partition("}")[2]]]

    def complaint(self, nodes, through, first, read, write, alive):
        """Run it, and return what is against the rule, or None."""
        pending = nodes.begin(through, *first, *self.form.commands)
        nodes.finish(pending)
        pending.client.close()
        errors = errors_in(parsed(pending.output)[len(first) + self.form.position])
        unmet = unmet_levels(read, write, alive, self.example.reads, self.example.writes, self.form)
        if not unmet:
            return f"{self.name} is refused: {errors[0]}" if errors else None
        if not errors:
            return f"{self.name} is served without its {unmet[0]}"
        if self.form.is_compound:          # its keys are read before it is known what it does with them
            unmet += unmet_levels(read, write, alive, True, False, self.form)
        if not errors[0].startswith("NOQUORUM") or not any(name in errors[0] for name in unmet):
            return f"{self.name} lacks its {unmet[0]}, but says {errors[0]}"
        return None


def errors_in(reply):
    if isinstance(reply, list):
        return [error for element in reply for error in errors_in(element)]
    return [str(reply)] if isinstance(reply, ReplyError) else []


def is_possible(example, form, kind):
    """A transaction or a script of a spread database has one slot, so it can neither list nor flush. No
    script may flush, neither may migrate, and no key moves out of a whole database."""
    row, is_script = example.row, form.__name__.startswith(("EVAL", "FCALL"))
    is_nested = is_script or form.__name__ == "in_multi"
    if (row.route == Route.FLUSH and is_script) or (row.route == Route.MIGRATE and is_nested):
        return False
    if kind == "whole" and row.name == "move":
        return False
    return not (is_nested and kind == "spread" and row.route in (Route.SCAN, Route.FLUSH))


def trials_of(example, forms, kind, others, turn):
    """Return a trial for each form that the example can take, or with a `turn` for one of them."""
    trials = [Trial(example, form, others) for form in forms if is_possible(example, form, kind)]
    trials = [trial for trial in trials if trial.form is not None]
    return trials if turn is None or not trials else [trials[(turn + EXAMPLES.index(example)) % len(trials)]]


def prepared(nodes, kind, examples, forms, turn=None):
    database, other = DATABASES[kind]
    for number in range(3):
        replies = nodes.begin(number, "ACL SETUSER app on >secret ~* &* +@all", ("SCRIPT", "LOAD", SCRIPT),
                              ("FUNCTION", "LOAD", "REPLACE", LIBRARY))
        assert nodes.finish(replies) == b"levels"
    others = {"OTHER": other, "PAYLOAD": nodes.ask(0, "SET dumped value", "DUMP dumped")}
    trials = [trial for example in examples for trial in trials_of(example, forms, kind, others, turn)]
    pending = nodes.begin(0, f"SELECT {database}", *[line for trial in trials for line in trial.setting_up()])
    nodes.finish(pending)
    assert errors_in(parsed(pending.output)) == []
    nodes.wait_ms(100)
    return trials


def stop_others(nodes, running):
    nodes.split(running)
    nodes.wait_ms(1000)                    # until leases have ended


def check_trials(nodes, kind, trials, read, write, running, through):
    ways = cycle((by_connection, by_user, by_directive, by_connection, by_directive, by_user, by_connection))
    found = []
    for trial in trials:
        by_directive(nodes[through], "QUORUM", "QUORUM")
        first = [("SELECT", DATABASES[kind][0]), *next(ways)(nodes[through], read, write)]
        found.append(trial.complaint(nodes, through, first, read, write, len(running)))
    complaints = [complaint for complaint in found if complaint]
    assert not complaints, "\n".join(complaints)


def cases():
    for (row, pair), situation, kind in product(enumerate(PAIRS), SITUATIONS, DATABASES):
        case, name = (*pair, *situation), f"{kind}-{'/'.join(pair)} at {situation[1]} of {situation[0]}"
        yield pytest.param(kind, *case, None, id=name, marks=() if case in QUICK else pytest.mark.long)
        alike = list(product([one for one in SITUATIONS if len(one[0]) == len(situation[0])], DATABASES))
        turn = row + len(situation[0])
        if case not in QUICK and (situation, kind) == alike[turn % len(alike)]:
            yield slow(kind, *case, turn, id=f"{name}, one form")


@pytest.mark.parametrize(("kind", "read", "write", "running", "through", "turn"), list(cases()))
def test_each_command_follows_the_rule(nodes, kind, read, write, running, through, turn):
    trials = prepared(nodes, kind, EXAMPLES, FORMS, turn)
    stop_others(nodes, running)
    check_trials(nodes, kind, trials, read, write, running, through)


@pytest.mark.sampled
@pytest.mark.parametrize(("read", "write"), [("QUORUM", "ONE"), ("ONE", "ALL"), ("ALL", "QUORUM")])
@pytest.mark.parametrize("running", [(0, 1), (1,)])
@pytest.mark.parametrize("kind", DATABASES)
def test_the_other_ways_to_run_a_script_follow_it_too(nodes, kind, running, read, write):
    examples = [example for example in EXAMPLES if example.words[0] in ("GET", "SET", "INCR", "DEL")]
    trials = prepared(nodes, kind, examples, OTHER_SCRIPTS)
    stop_others(nodes, running)
    check_trials(nodes, kind, trials, read, write, running, 1)


@pytest.mark.sampled
@pytest.mark.parametrize("usual", ["ONE", "ALL", "SERIAL"])
@pytest.mark.parametrize(("running", "through"), SITUATIONS)
@pytest.mark.parametrize("kind", DATABASES)
def test_a_level_in_a_command_beats_both_of_its_connection(nodes, kind, running, through, usual):
    """Also for a client whose commands are tracked, which takes them off the path of GET and SET."""
    database = f"SELECT {DATABASES[kind][0]}"
    nodes.ask(0, database, "SET key old")
    stop_others(nodes, running)
    clients = [], ["CLIENT TRACKING ON"]
    for level, client in product([*REPLICAS, 1, 2, 3], clients):
        for command in "KV.GET key", "KV.SET key new", "KV.SET key new EX 100", "KV.DEL key", "CAUSAL":
            is_read = command.startswith("KV.GET")
            if is_read and level == "ANY":
                continue
            words = ["KV.SET", "siblings", level, "CONTEXT", ""] if command == "CAUSAL" else command.split()
            words += ["LEVEL", level] if level in REPLICAS else ["R" if is_read else "W", level]
            errors = errors_in(nodes.ask(through, database, f"KV.CONSISTENCY READ {usual} WRITE {usual}",
                                         *client, words))
            if REPLICAS.get(level, level) <= len(running):
                assert errors == [], (words, client)
            else:
                name = level if level in REPLICAS else {2: "TWO", 3: "THREE"}[level]
                assert errors and errors[0].startswith("NOQUORUM"), (words, client)
                assert f"{'read' if is_read else 'write'} level {name}" in errors[0], (words, client, errors)


@pytest.mark.sampled
@pytest.mark.parametrize("command", ["GET key", "INCR key", "DEL key", "SET key 2 NX"])
@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("kind", DATABASES)
def test_a_command_needs_its_read_level_behind_a_write_of_its_key(nodes, kind, through, command):
    stop_others(nodes, (0, 1))
    pending = nodes.begin(through, f"SELECT {DATABASES[kind][0]}", "KV.CONSISTENCY READ ALL", "SET key 1",
                          command)
    assert "read level ALL" in str(nodes.finish(pending))
    assert parsed(pending.output)[2] == b"OK"


@pytest.mark.parametrize("command", ["DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY"])
@pytest.mark.parametrize("kind", DATABASES)
def test_a_scan_needs_its_read_level_in_a_transaction_or_script_without_keys(nodes, kind, command):
    stop_others(nodes, (0, 1))
    for commands in ("MULTI", command, "EXEC"), [("EVAL", SCRIPT, 0, *command.split())]:
        for level in "QUORUM", "ALL":
            errors = errors_in(nodes.ask(0, f"SELECT {DATABASES[kind][0]}", f"KV.CONSISTENCY READ {level}",
                                         *commands))
            assert ["read level ALL" in error for error in errors] == [True] * (level == "ALL"), errors


def test_a_plain_write_names_the_level_serial_although_it_runs_at_quorum(nodes):
    stop_others(nodes, (1,))
    assert "write level SERIAL" in str(nodes.ask(1, "KV.CONSISTENCY WRITE SERIAL", "SET key 1"))


def test_each_command_that_uses_stored_data_has_an_example():
    rows = [each for row in load().values() for each in (row.subcommands.values() or [row])]
    with_data = {row.name for row in rows
                 if (row.first_key or row.movable_keys or row.route in (Route.SCAN, Route.FLUSH))
                 and row.route != Route.SCRIPT}
    assert with_data - WITHOUT_A_LEVEL == {example.row.name for example in EXAMPLES}
    assert all(example.row.is_write for example in EXAMPLES if example.writes)
