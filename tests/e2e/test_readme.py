"""What a stranger pastes from the README and the docs works, and gives what is printed."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app

ROOT = Path(__file__).parents[2]
SCRIPTS = {page.name: "".join(blocks) for page in sorted((ROOT / "docs").glob("*.md"))
           if (blocks := re.findall(r"```sh\n(.*?)```", page.read_text(), re.DOTALL))}
ABOUT_THE_MACHINE = ("status", "doctor")           # they may find its disk full, or its swap on
# The pages that have programs: how many, and the tests that run them.
PROGRAMS = {
    "cache.md": 1,             # eviction/test_one_node.py
    "clients.md": 7,           # applications/test_page.py and test_developer_guides.py
    "levels.md": 2,            # test_chosen_levels.py
    "production.md": 1,        # test_guides.py
    "versions.md": 5,          # test_client_helper.py
}


def session(page, port=6379):
    """(command line, expected output) in order."""
    prompt = f"127.0.0.1:{port}> "
    block = re.search(rf"```\n\$ redis-cli[^\n]*\n({prompt}.*?)```", (ROOT / page).read_text(), re.DOTALL)[1]
    for part in block.split(prompt)[1:]:
        command, _, expected = part.partition("\n")
        yield command, expected


def later(command, expected, printed):
    """What is expected so much later: a TTL has counted down, on a busy machine by seconds."""
    if not command.startswith("TTL "):
        return expected
    left_s, printed_s = (int(text.removeprefix("(integer) ")) for text in (expected, printed))
    return printed if left_s - 300 < printed_s <= left_s else expected


@pytest.mark.parametrize("page", ["README.md", "docs/start.md"])
def test_the_session(page, redis_cli, node):
    with node.client() as client:
        client.flushall()
    for command, expected in session(page):
        done = subprocess.run([redis_cli, "-p", str(node.port), "--no-raw"],
                              input=command, capture_output=True, text=True, timeout=120)
        assert (command, done.stdout) == (command, later(command, expected, done.stdout))


@pytest.mark.slow
def test_the_session_with_two_nodes_killed(redis_cli, cluster):
    cluster[0].client().set("before", "the nodes have agreed on the time")
    for number in 1, 2:
        cluster.kill(number)
    cluster.wait_for_loss(1, 2)
    commands, expected = zip(*session("README.md", 7001), strict=True)
    done = subprocess.run([redis_cli, "-p", str(cluster[0].port), "--no-raw"], input="\n".join(commands),
                          capture_output=True, text=True, timeout=120)
    printed = re.sub(r"(?m)^\([\d.]+s\)\n", "", done.stdout)                       # it times slow replies
    killed = ", ".join(sorted(f"127.0.0.1:{cluster[number].port}" for number in (1, 2)))
    assert printed == "".join(expected).replace("127.0.0.1:7002, 127.0.0.1:7003", killed)


@pytest.mark.parametrize("page", SCRIPTS)
def test_the_shell_commands(page, redis_cli, node, tmp_path):
    (tmp_path / "redis.conf").write_text("appendonly yes\n")
    node.client().set("session:42", "a value")
    for line in SCRIPTS[page].replace("6379", str(node.port)).replace(" ./", f" {tmp_path}/").splitlines():
        program, *words = shlex.split(line, comments=True)
        if program == "redis-cli":
            subprocess.run([redis_cli, "-e", *words], check=True, timeout=120)
        else:
            assert program == "resp-kv", line
            done = CliRunner().invoke(app, words, catch_exceptions=False)
            assert done.exit_code in ((0, 2) if words[0] in ABOUT_THE_MACHINE else (0,)), (line, done.output)


def test_no_program_is_added_without_its_test():
    counts = {page.name: len(re.findall(r"```(?:python|js)\n", page.read_text()))
              for page in (ROOT / "README.md", *(ROOT / "docs").glob("*.md"))}
    assert {name: count for name, count in counts.items() if count} == PROGRAMS
