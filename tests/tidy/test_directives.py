"""Every directive is in conf/resp-kv.conf with its default, and obeyed by some code."""

import re
from pathlib import Path

import pytest

from resp_kv.config import directives, loader, needs
from resp_kv.config.config import Config
from resp_kv.config.directives import DIRECTIVES
from resp_kv.config.kinds import Kind

ROOT = Path(__file__).parents[2]
DEFAULT_FILE = ROOT / "conf" / "resp-kv.conf"


def uncommented():
    """Return the lines of the default file, without the `#` before its directives."""
    return re.sub(rf"(?m)^# (?=({'|'.join(DIRECTIVES)}) )", "", DEFAULT_FILE.read_text()).splitlines()


def test_the_default_file_has_every_directive_with_its_default():
    settings = list(loader.parse(uncommented(), "file"))
    assert sorted({setting.name for setting in settings}) == sorted(DIRECTIVES)
    assert Config(settings).match("*") == Config().match("*")


def test_live_directives_are_marked():
    """`[live]` ends the comment above each directive that CONFIG SET may change."""
    live, comment = set(), ""
    for line in uncommented():
        if line.startswith("#"):
            comment += line
        elif not line:
            comment = ""
        elif comment.endswith("[live]"):
            live.add(line.split()[0])
    assert sorted(live) == sorted(row.name for row in DIRECTIVES.values() if row.mutable)


def test_each_directive_is_obeyed_or_said_to_be_accepted():
    code = "\n".join(
        path.read_text()
        for path in (ROOT / "resp_kv").rglob("*")
        if path.suffix in (".py", ".pyx")
        and path.name not in ("directives.py", "kinds.py", "foreign.py", "secrets.py", "contradictions.py",
                              "needs.py")
    )
    ignored = [
        row.name
        for row in DIRECTIVES.values()
        if not (row.accepted or row.kind.form.startswith("only "))
        and not re.search(rf"[\"']{row.name}[\"']", code)
    ]
    assert ignored == []


CLUSTER_MODULES = ("shell/cluster/", "shell/migration/", "shell/shipping/", "member/", "routing/")
NO_READERS = ("cli/", "config/contradictions.py", "config/directives.py", "config/founding.py",
              "config/needs.py")
# Modules of a single node that name a directive of clusters, and why it still has no effect there.
ONLY_PASSED_ON = {
    "commands/cluster/cluster.py": "KV.NODES shows the labels",
    "commands/cluster/map_ports.py": "its commands need a cluster",
    "commands/cluster/topology.py": "its commands need a cluster",
    "commands/other_nodes.py": "it tells the other nodes",
    "commands/versions/consistency.py": "the only replica is in the node's own data centre",
    "config/addresses.py": "only members ask for these ports",
    "config/config.py": "it derives one directive from another",
    "config/sentinel.py": "every database has the same master",
    "node/consistency.py": "KV.CONSISTENCY shows the levels",
    "node/node.py": "it asks for cluster-enabled or a pipeline first",
    "shell/busy/scripts.py": "it words a reply for members",
    "shell/preflight.py": "it asks for cluster-enabled first",
    "shell/processes/group.py": "processes are a cluster",
    "shell/rehearsal.py": "a single node has no links that rest on a secret",
    "shell/server.py": "the stored keys are numbered for a later cluster, which no client can see",
    "shell/sockets/driver.pyx": "it names the listener",
    "shell/users/sources.py": "it checks the users' levels",
    "users/gaps.py": "it asks for cluster-enabled first",
    "users/levels.py": "KV.CONSISTENCY shows the levels",
    "users/missing.py": "it checks the users' names",
    "users/users.py": "only members hear of passwords that were removed elsewhere",
}


def readers():
    """Return {directive: the modules of the server that name it}."""
    sources = {str(path.relative_to(ROOT / "resp_kv")): path.read_text()
               for path in (ROOT / "resp_kv").rglob("*") if path.suffix in (".py", ".pyx")}
    return {name: {module for module, code in sources.items()
                   if f'"{name}"' in code and not module.startswith(NO_READERS)} for name in DIRECTIVES}


def test_each_row_names_its_needs():
    with pytest.raises(TypeError, match="needs"):
        directives.general("new-directive", Kind(), "", "A row without needs.")


def test_the_needs_agree_with_the_modules_that_read_a_directive():
    for name, modules in readers().items():
        own = DIRECTIVES[name].needs
        of_single_node = {module for module in modules if not module.startswith(CLUSTER_MODULES)}
        if set(needs.CLUSTER) <= set(own):
            assert of_single_node <= ONLY_PASSED_ON.keys(), name
        elif modules:
            assert of_single_node, f"only members read {name}"
        if modules and all(module.startswith(("shell/tls.py", "shell/sentinel/")) for module in modules):
            assert own, f"only an optional feature reads {name}"
        if DIRECTIVES[name].accepted:
            assert own and not own[0].is_met({}), name
