"""What the docs and docstrings refer to exists."""

import re
from pathlib import Path

from tests.tidy.links import broken_links, missing_pages

ROOT = Path(__file__).parents[2]
PAGES = [*ROOT.glob("*.md"), ROOT / "benchmarks/README.md", ROOT / "tests/sim/README.md",
         *(ROOT / "docs").rglob("*.md")]
FILE = re.compile(r"(?<![\w/.*{}-])(?:[\w-]+/)*[\w-]+\.(?:pyx|pxd|pyi|py|md)\b")
PATH = re.compile(r"(?<![\w/.\"-])(?:resp_kv|cluster|engine|conf|tests|benchmarks|docs)/"
                  r"[\w/.-]*\w(?![\w/.]*[*{])")
SEED = re.compile(r"(?i)\bseeds?(?:\s+numbers?)?[\s=:#`]+\d+")


def sources(*folders):
    return [path for folder in folders for path in (ROOT / folder).rglob("*.p[xy]*")
            if path.suffix in (".py", ".pyx", ".pxd", ".pyi")]


def names_in(path):
    """The files and folders that a text names. A page's examples and link targets may name others' files."""
    text = re.sub(r"(?s)```.*?```|\]\(.*?\)", "", path.read_text()) if path in PAGES else path.read_text()
    return sorted({*FILE.findall(text), *PATH.findall(text)})


def texts_beside_the_pages():
    """Every file whose messages or comments may name a page."""
    shipped = [path for folder in ("conf", "deploy", ".ci", "resp_kv/shell/console/page")
               for path in (ROOT / folder).rglob("*") if path.is_file()]
    code = sources("resp_kv", "cluster", "engine", "benchmarks", "docs", "tests")
    others = [*(ROOT / "resp_kv").rglob("*.lua"), ROOT / "Makefile", ROOT / "pyproject.toml"]
    return {path.relative_to(ROOT): path.read_text(errors="replace") for path in [*shipped, *code, *others]
            if path != Path(__file__) and "node_modules" not in path.parts}


def test_links_and_their_anchors_lead_somewhere():
    assert [f"{page.relative_to(ROOT)} -> {target}" for page in PAGES for target in broken_links(page)] == []


def test_pages_and_decisions_named_in_messages_and_comments_exist():
    decisions = {path.name[:4] for path in (ROOT / "docs/decisions").glob("0*")}
    missing = []
    for path, text in texts_beside_the_pages().items():
        numbers = set(re.findall(r"ecisions?[ /](0\d{3})\b", text))
        missing += [f"{path} names {name}" for name in [*missing_pages(text, ROOT), *numbers - decisions]]
    assert missing == []


def test_a_missing_page_or_heading_is_noticed(tmp_path):
    page = tmp_path / "docs/a.md"
    page.parent.mkdir()
    page.write_text("## 1. Undo a `FLUSHALL`\n```sh\n# comment\n```\n"
                    "[a](#1-undo-a-flushall) [b](#comment) [`c`](a.md#gone) [d](b.md) `[e](code)`\n")
    assert broken_links(page) == ["#comment", "a.md#gone", "b.md"]
    message = "See docs/a.md#1-undo-a-flushall, docs/a.md#gone and /opt/resp-kv/docs/b.md."
    assert missing_pages(message, tmp_path) == ["docs/a.md#gone", "docs/b.md"]


def test_every_page_is_in_its_table_of_contents():
    for index in ROOT / "docs/index.md", ROOT / "docs/internals/README.md", ROOT / "docs/reference/README.md":
        listed = re.findall(r"\]\(([^)#]+)", index.read_text())
        assert {page.name for page in index.parent.glob("*.md")} - {index.name, *listed} == set()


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


def test_the_guides_stay_short():
    references = {"commands.md", "configuration.md", "metrics.md"}
    guides = [page for page in (ROOT / "docs").glob("*.md") if page.name not in references]
    assert sum(len(page.read_text().split()) for page in guides) <= 25_000


def test_decisions_name_no_seeds():
    """A seed means another history after the next change to the simulator."""
    assert [f"{page.name} names {seed}" for page in sorted((ROOT / "docs/decisions").glob("*.md"))
            for seed in SEED.findall(page.read_text())] == []


def test_a_seed_is_noticed():
    named = ["(seeds 24672 and 24895)", "Seed\n17 shows it", "seed `5`", "--seed=3", "make sim SEED=11",
             "the seed number 4", "seed: 9", "seed #12"]
    assert [text for text in named if not SEED.search(text)] == []
    assert not SEED.search("Add 3 members to `cluster-seeds`. Each seed has 2 centres.")
