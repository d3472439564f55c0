"""What the docs and docstrings refer to exists."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
PAGES = [*ROOT.glob("*.md"), ROOT / "benchmarks/README.md", *(ROOT / "docs").rglob("*.md")]
FILE = re.compile(r"(?<![\w/.*{}-])(?:[\w-]+/)*[\w-]+\.(?:pyx|pxd|pyi|py|md)\b")
PATH = re.compile(r"(?<![\w/.\"-])(?:resp_kv|cluster|engine|conf|tests|benchmarks|docs)/"
                  r"[\w/.-]*\w(?![\w/.]*[*{])")


def sources(*folders):
    return [path for folder in folders for path in (ROOT / folder).rglob("*.p[xy]*")
            if path.suffix in (".py", ".pyx", ".pxd", ".pyi")]


def names_in(path):
    """The files and folders that a text names. A page's examples and link targets may name others' files."""
    text = re.sub(r"(?s)```.*?```|\]\(.*?\)", "", path.read_text()) if path in PAGES else path.read_text()
    return sorted({*FILE.findall(text), *PATH.findall(text)})


def test_links_lead_somewhere():
    broken = [
        f"{page.relative_to(ROOT)} -> {target}"
        for page in PAGES
        for target in re.findall(r"\]\(([^)#:]+)(?:#[^)]*)?\)", page.read_text())
        if not (page.parent / target).exists()
    ]
    assert broken == []


def test_files_named_in_pages_and_sources_exist():
    """A path starts at the root of the repository. A file may also be named by the end of its path."""
    code = sources("resp_kv", "cluster", "engine", "benchmarks", "docs")
    files = [path.relative_to(ROOT).parts for path in [*PAGES, *code, *sources("tests"), ROOT / "setup.py"]]
    known = {"/".join(parts[start:]) for parts in files for start in range(len(parts))}
    known |= {f"docs/decisions/{path.name[:4]}" for path in (ROOT / "docs/decisions").glob("0*")}
    missing = [
        f"{path.relative_to(ROOT)} names {name}"
        for path in [*PAGES, *code]
        for name in names_in(path)
        if name not in known and not (ROOT / name).exists()
    ]
    assert missing == []


def test_tests_named_in_the_docs_exist():
    missing = [
        f"{page.relative_to(ROOT)} names {file}::{name}"
        for page in PAGES
        for file, name in re.findall(r"(tests/[\w/]+\.py)::(\w+)", page.read_text())
        if f"\ndef {name}(" not in (ROOT / file).read_text()
    ]
    assert missing == []


def test_every_guarantee_names_a_test():
    def rows(name, column):
        page = (ROOT / "docs" / name).read_text()
        tables = re.findall(rf"\| promise \| {column} \|\n.*\n((?:\|.*\n)+)", page)
        return "".join(tables).splitlines()

    tested = rows("internals/testing.md", "shown by")
    assert len(rows("guarantees.md", "details")) == len(tested) > 0
    assert [row for row in tested if ".py::test_" not in row] == []


def test_every_decision_is_in_the_index_under_a_number_of_its_own():
    records = sorted(path.name for path in (ROOT / "docs/decisions").glob("[0-9]*.md"))
    assert sorted(re.findall(r"\]\((\d.*?)\)", (ROOT / "docs/decisions/README.md").read_text())) == records
    assert len({name[:4] for name in records}) == len(records)
