"""The table in docs/internals/requests.md is what `choose_route` answers. Nodes 0 to 2 are replicas."""

from contextlib import closing
from pathlib import Path as File

import pytest

from resp_kv.routing.route import Path, choose_route
from tests.resp_kv.faulty import FaultyNodes

DATABASES = {"spread": 0, "whole": 1}
WITHOUT_COPY, FIRST = 3, 0
TWO_CENTRES = "there are two data centres"


def rows():
    text = (File(__file__).parents[3] / "docs/internals/requests.md").read_text()
    section = text.partition("## The route of a command")[2].partition("\n## ")[0]
    lines = section.replace("`", "").split("\n")
    cells = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]
    return [row for row in cells if row and row[0] in DATABASES]


def leave_fallbacks(nodes):
    for node in nodes:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
    nodes.split([0, 3, 4], [1], [2])


def silence_the_first(nodes):
    nodes.hold(WITHOUT_COPY, FIRST)
    nodes[WITHOUT_COPY].coordinator.remote.suspect(FIRST, 300)


SITUATIONS = {
    "all is well": lambda nodes: None,
    TWO_CENTRES: lambda nodes: None,
    "only fallbacks are left beside the first replica": leave_fallbacks,
    "the first replica leads": lambda nodes: nodes.ask(FIRST, "INCR k"),
    "the first replica is silent": silence_the_first,
    "all replicas are down": lambda nodes: nodes.split([0, 1, 2], [3, 4]),
}


def route_at(nodes, number, database, command, level, *member):
    node, client, words = nodes[number], nodes.new_client(number), command.encode().split()
    assert client.pipeline(f"SELECT {database}", f"KV.CONSISTENCY READ {level} WRITE {level}") == [b"OK"] * 2
    job = node.router.job_of(client.connection, node.rig.node.commands[words[0].lower()], words)
    job.prepare(node.rig.node)
    route = choose_route(node.rig.node, node.coordinator, job, *member)
    assert (route.leader is not None) == (route.path == Path.LOG)
    target = {FIRST: "", 1: " to the second"}[route.member] if route.path == Path.FORWARD else ""
    return Path(route.path).name + target + ", ticket" * route.needs_ticket


def test_the_table_has_every_path_and_situation():
    assert {row[3] for row in rows()} == set(SITUATIONS)
    assert {cell.replace(",", " ").split()[0] for row in rows() for cell in row[4:] if cell} == {
        path.name for path in Path}


@pytest.mark.parametrize("database, command, level, situation, elsewhere, at_first", rows())
def test_a_route(tmp_path, database, command, level, situation, elsewhere, at_first):
    dcs = ["a", "a", "b", "a", "b"] if situation == TWO_CENTRES else None
    with closing(FaultyNodes(tmp_path, 5, range(3), dcs)) as nodes:
        nodes.use_whole_database()
        nodes.wait_ms(1000)
        SITUATIONS[situation](nodes)
        job = DATABASES[database], command, level
        assert route_at(nodes, WITHOUT_COPY, *job) == elsewhere
        if at_first:
            assert route_at(nodes, FIRST, *job) == at_first
        if at_first and elsewhere.startswith("FORWARD"):
            assert route_at(nodes, FIRST, *job, FIRST) == at_first     # as the receiver decides
