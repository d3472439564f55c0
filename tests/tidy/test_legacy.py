"""What only serves an older cluster version is in modules named `legacy`, which a later release deletes."""

import re

from cluster.placement import cluster_version
from cluster.placement.cluster_version import NEWEST, OLDEST
from tests.tidy.test_arrows import OURS, ROOT, imports_of, sources

GATES = {name: value for name, value in vars(cluster_version).items()
         if name.isupper() and name not in ("FIRST", "OLDEST", "NEWEST")}
CODE = [path.relative_to(ROOT) for path in sources(*OURS)]
CURRENT = [path for path in CODE if "legacy" not in path.with_suffix("").parts]
LEGACY = [path for path in CODE if path.name in ("legacy.py", "legacy.pyx")
          or path.parts[-2:] == ("legacy", "__init__.py")]


def header_of(path):
    return " ".join((ROOT / path).read_text().split('"""')[1].split())


def longest_older_branch(text, gates):
    """Return the most lines that a text runs in a block of their own below one of these gates."""
    # An `if` that compares with a gate: its block, and that of its `else`.
    names = "|".join(gates) or "(?!)"
    branches = re.compile(rf"(?m)^( *)(?:el)?if .* (<|>=) (?:{names})\b.*:\n((?:\1 .*\n)+)"
                          r"(?:\1else:\n((?:\1 .*\n)+))?")
    return max([(block if sign == "<" else otherwise).count("\n")
                for _, sign, block, otherwise in branches.findall(text)], default=0)


def test_no_gate_outlives_the_version_below_it():
    assert [name for name, version in GATES.items() if not OLDEST < version <= NEWEST] == []


def test_a_legacy_module_serves_an_older_version_that_is_still_spoken():
    for path in LEGACY:
        served = re.search(r"[Ss]erves cluster versions? (\d+)", header_of(path))
        assert served, f"the header of {path} has to say: Serves cluster version N"
        assert OLDEST <= int(served[1]) < NEWEST, f"delete {path}, with all that its header names"


def test_a_legacy_module_names_the_files_that_use_it():
    for path in LEGACY:
        name = ".".join(path.with_suffix("").parts).removesuffix(".__init__")
        users = [user for user in CURRENT
                 if any(f"{imported}.".startswith(f"{name}.") for imported in imports_of(ROOT / user))]
        removed = header_of(path).partition("Remove with it:")[2]
        unnamed = [str(user) for user in users if user.name not in removed]
        assert unnamed == [], f"name them in {path} after: Remove with it:"


def test_elsewhere_an_older_version_gets_one_line():
    assert [str(path) for path in CURRENT
            if longest_older_branch((ROOT / path).read_text(), GATES) > 1] == []


def test_a_longer_branch_would_be_noticed():
    for text, lines in [("if version < GATE:\n    one()\n    two()\nthree()\n", 2),
                        ("if version >= GATE:\n    one()\nelse:\n    two()\n    three()\n", 2),
                        ("if version >= GATE:\n    one()\n    two()\n", 0)]:
        assert longest_older_branch(text, ["GATE"]) == lines
