"""Calls run down, as imports do (test_rooms.py).

A package reaches a higher one only through an interface that it declares itself, such as Host and OtherNodes.
The higher objects are refused by the names of the fields that hold them, whatever stands before the dot. So
an alias, a session or the result of a call hides nothing.
"""

import re

import pytest

from tests.tidy.test_arrows import ROOT, imports_of, sources
from tests.tidy.test_rooms import FLOORS, room_of

FLOOR = {room: height for height, rooms in enumerate(FLOORS["resp_kv"]) for room in rooms.split()}
SOURCES = [path for path in sources("resp_kv") if room_of(path, "resp_kv") in FLOOR]
WORDS = re.compile(r'(?s)""".*?"""|#[^\n]*|from [\w.]+ c?import|"(?:[^"\\\n{]|\\.)*"')
HOLDERS = {"node": "node/node.py", "host": "node/host.py", "observers": "messages/observers.py"}
ASSIGNED = r"\b%s\.(\w+)(?=(?:, [\w.]+)*(?::[^=\n]+)? = )"


def text_of(name):
    return (ROOT / "resp_kv" / name).read_text()


def names_in(name):
    """Return the methods and fields of the classes in a file."""
    text = text_of(name)
    in_classes = re.findall(r"(?m)^    (?:def )?([a-z]\w*)(?:\(|:| =)", text)
    return {*in_classes, *re.findall(ASSIGNED % "self", text)}


# The fields that hold higher objects, each with the lowest room that may use it.
OWNERS = {
    **dict.fromkeys(names_in("member/other_members.py") - names_in("node/other_nodes.py"), "member"),
    **dict.fromkeys(("router", "pipeline", "large_commands", "at_leader"), "routing"),
    "dispatcher": "dispatch", "shelf": "commands", "hot_key_run": "commands", "hot_key_watches": "commands",
}
INTERFACES = {"others": names_in("node/other_nodes.py"), "host": names_in("node/host.py")}


def code_in(text):
    """Return the text without imports, comments and plain strings, and with a dot for each `getattr`."""
    return WORDS.sub("", re.sub(r'\b(?:getattr|hasattr)\((.+?), "(\w+)"', r"(\1.\2", text))


def aliases_in(code, interface):
    """Return the expressions that stand for an interface of the node."""
    aliases = [f"node.{interface}"]
    lines = "\n".join(line for line in code.splitlines() if aliases[0] in line)
    for names, values in re.findall(r"(\w[\w., ]*) :?= (.*)", lines):
        pairs = zip(names.split(", "), values.split(", "), strict=False)
        aliases += [name.split()[-1] for name, value in pairs
                    if re.fullmatch(rf"[\w.]*{aliases[0]}[:) ]*", value)]
    return aliases


def upward_calls(text, room):
    if FLOOR[room] >= FLOOR["member"]:
        return []
    code = code_in(text)
    found = [name for name in OWNERS.keys() & re.findall(r"\.(\w+)\b(?!\(| = (?:None|\{\}))", code)
             if OWNERS[name] != room and FLOOR[room] <= FLOOR[OWNERS[name]]]
    for interface, declared in INTERFACES.items():
        for alias in aliases_in(code, interface):
            found += set(re.findall(rf"\b{re.escape(alias)}\.(\w+)", code)) - declared
    return found


def test_no_package_calls_upwards():
    assert [f"{path.relative_to(ROOT)} uses {name}" for path in SOURCES
            for name in upward_calls(path.read_text(), room_of(path, "resp_kv"))] == []


def test_nobody_looks_for_the_cluster_s_parts_in_the_node():
    parts = "|".join(OWNERS.keys() - names_in("node/node.py"))
    lookup = re.compile(rf"\.(?:node|real)\.(?:{parts})\b")
    assert [path.name for path in SOURCES if lookup.search(path.read_text())] == []


@pytest.mark.parametrize("line", [
    "me = self.node.router.coordinator.roster.me",
    "others = node.others\nothers.relay.announce()",
    "node.others.local_member.send(1, frame)",
    "node.others.tell_everybody()",
    'getattr(client.node, "dispatcher", None)',
    'getattr(node_of(client), "dispatcher")',
    "client.pipeline.coordinator.roster",
    "cdef object loop = (<Call>client).node.host.server.loop",
    "node_of(client).dispatcher.router",
    "config, outside = node.config, node.host\noutside.server.loop",
])
def test_an_upward_call_is_found(line):
    assert upward_calls(line, "commands")
    assert not upward_calls(f'"""{line} """', "commands")


def test_a_field_that_a_higher_package_fills_has_an_interface_or_an_owner():
    wrong = []
    for holder, name in HOLDERS.items():
        declared = names_in(name) | names_in("node/running.pyi")
        untyped = set(re.findall(r"self\.(\w+)(?:: Any)? = (?=(?:self\.\w+ = )*None)", text_of(name)))
        wrong += [f"{path.relative_to(ROOT)} fills {holder}.{field}" for path in SOURCES
                  if FLOOR[room_of(path, "resp_kv")] > FLOOR["commands"]
                  for field in re.findall(ASSIGNED % holder, path.read_text())
                  if field not in OWNERS and (field in untyped or field not in declared)]
    assert wrong == []


@pytest.mark.parametrize("module", ["resp_kv.dispatch.connection", "resp_kv.shell.sockets.driver"])
def test_connection_and_driver_are_compiled_without_the_pipeline(module):
    seen, files = set(), [ROOT / f"{module.replace('.', '/')}{suffix}" for suffix in (".pyx", ".pxd")]
    while files:
        names = set(imports_of(files.pop())) - seen
        seen |= names
        files += [path for name in names if (path := ROOT / f"{name.replace('.', '/')}.pxd").exists()]
    assert "resp_kv.dispatch.dispatcher" in seen and "resp_kv.routing.pipeline.pipeline" not in seen
