"""The three levels of tests. Each test is in exactly one.

    quick     `make test`: all that has no mark, and the tests that MISSION names
    ci        `make test-ci`: all that is marked `slow`, which every other test with real processes is
    release   `make test-release`: all that is marked `long`

`pytest --level quick` chooses one. Without that option, pytest runs the first two.

`make test` shall take no longer than a first build, so breadth belongs to CI. A test that computes for
seconds is marked `slow`, and where each case is costly (SAMPLED), so are all but the first case of a test.
Of a matrix that is marked `sampled`, CI keeps the cases that `is_in_sample` chooses.
"""

from collections import Counter
from itertools import product
from pathlib import Path

TESTS = Path(__file__).parent
LEVELS = ("quick", "ci", "release")
REAL_PROCESSES = "e2e/"

# How the paths begin where each case of a test has a cluster, a random history or large values of its own.
SAMPLED = (
    "fuzz/", "property/", "sim/",
    "cluster/commits/", "cluster/paging/", "cluster/repair/", "cluster/shipping/",
    "engine/test_large_",
    "resp_kv/commands/hashes/test_field_expiry", "resp_kv/commands/json/test_limits.py",
    "resp_kv/commands/test_", "resp_kv/levels/", "resp_kv/messages/", "resp_kv/node/test_atomicity.py",
    "resp_kv/routing/", "resp_kv/scripting/test_interning.py", "resp_kv/member/test_returns.py")

# Each part of the product is tested at least once with real processes and real clients in the quick level.
# An entry is a file of tests/e2e, a function, or one case of a function. None of them needs root.
MISSION = {
    "Redis clients at one node": [
        "test_redis_py.py", "test_redis_cli.py", "test_readme.py",
        "test_redis_benchmark.py::test_its_default_list_runs_to_the_end"],
    "Redis clients at a cluster": [
        "test_cluster_clients.py::test_plain_redis_py_on_any_node",
        "test_cluster_clients.py::test_redis_py_cluster_pipelines",
        "test_cluster_clients.py::test_redis_cli_follows_the_map",
        "test_cluster_clients.py::test_node_js",
        "test_cluster_clients.py::test_the_counter_is_exact",
        "sentinel/test_port.py"],
    "pairs of up to 10 KB": ["test_redis_benchmark.py::test_values_of_9000_bytes"],
    "more data than memory": ["test_larger_than_memory.py::test_ten_times_the_memory"],
    "commit log": [
        "test_kill.py::test_kill_twice_while_starting",
        "test_durability.py::test_a_torn_last_record_is_cut_and_logged"],
    "memtable, SSTables, bloom filters and compression": ["test_tables.py"],
    "always available": [
        "test_cluster_failures.py::test_a_node_dies_under_load_and_comes_back[spread]",
        "failover/test_programs.py::test_redis_cli_counts_exactly[small-whole-freeze]"],
    "low latency beside a frozen node": [
        "test_cluster_failures.py::test_blind_commands_go_round_a_node_that_froze"],
    "servers added and removed with traffic": [
        "test_growing.py::test_a_cluster_grows_and_shrinks_under_load", "test_autoscale.py"],
    "tunable consistency and quorums": [
        "test_versions.py::test_levels_of_a_connection", "test_versions.py::test_levels_of_one_command",
        "test_hints.py::test_two_of_three_are_dead", "test_chosen_levels.py"],
    "the Python client": ["test_client_helper.py", "test_client_faults.py"],
    "consistent hashing": [
        "test_versions.py::test_the_ring_is_the_same_from_everywhere",
        "test_versions.py::test_where_a_key_is"],
    "replicas across data centres": [
        "test_data_centres.py::test_one_of_two_data_centres_is_killed_under_load"],
    "vector clocks": [
        "test_versions.py::test_the_textbook_story",
        "test_versions.py::test_an_old_context_through_any_node_leaves_a_sibling"],
    "gossip and sloppy quorum": ["test_hints.py::test_fallbacks_stand_in_for_two_replicas_that_are_down"],
    "hinted handoff": ["test_hints.py::test_what_a_dead_node_missed_is_handed_over"],
    "Merkle repair": ["test_anti_entropy.py::test_a_node_that_was_away_has_everything_after_a_repair"],
    "a whole database is one Redis": [
        "test_standalone.py::test_every_node_looks_standalone",
        "test_standalone.py::test_commands_may_touch_any_keys_of_database_0"],
    "backups": [
        "test_backup.py::test_one_node", "test_backup.py::test_keys_as_they_were_between_two_backups"],
    "released data": [
        "released/test_released_data.py::test_a_single_node_opens_whole[c2faaff0]",
        "released/test_released_data.py::test_a_cluster_opens_whole_and_delivers_its_hints"
        "[c2faaff0-three-nodes]"],
}
ENTRIES = {REAL_PROCESSES + entry for entries in MISSION.values() for entry in entries}


class Sampling:
    """A pytest plugin that leaves one case of each test in SAMPLED to the quick level, and a sample of each
    matrix that is marked `sampled` to CI."""

    def __init__(self):
        self.functions, self.cases = set(), Counter()

    def pytest_itemcollected(self, item):
        function = item.parent.nodeid, item.name.partition("[")[0]
        if item.get_closest_marker("sampled"):
            sizes = [len(mark.args[1]) for mark in item.iter_markers("parametrize")]
            if not is_in_sample(self.cases[function], sizes):
                item.add_marker("long")
            self.cases[function] += 1
        if item.path.relative_to(TESTS).as_posix().startswith(SAMPLED) and level_of(item) == "quick":
            if function in self.functions:
                item.add_marker("slow")
            self.functions.add(function)


def is_in_sample(number, sizes):
    """Return whether the sample of a matrix has its case of this number. It has each value of the longest
    dimension, and each combination of the others. The matrix repeats for each parameter of a fixture."""
    cases, longest = list(product(*map(range, sizes))), sizes.index(max(sizes))
    others = list(cases[number % len(cases)])
    value = others.pop(longest)
    combinations = list(product(*map(range, sizes[:longest] + sizes[longest + 1:])))
    period = min(sizes[longest], len(combinations))
    return value % period == combinations.index(tuple(others)) % period


def level_of(item):
    file = item.path.relative_to(TESTS).as_posix()
    if item.get_closest_marker("long"):
        return "release"
    if ENTRIES & names_of(item):
        return "quick"
    return "ci" if file.startswith(REAL_PROCESSES) or item.get_closest_marker("slow") else "quick"


def names_of(item):
    """Return the entries that would name this test."""
    file = item.path.relative_to(TESTS).as_posix()
    return {file, f"{file}::{item.originalname}", f"{file}::{item.name}"}


def has_no_quick_test(path):
    """Return True for a file that the quick level need not even import."""
    file = path.relative_to(TESTS).as_posix()
    return (file.startswith(REAL_PROCESSES) and path.match("test_*.py")
            and not any(entry.partition("::")[0] == file for entry in ENTRIES))


def missing_entries(items):
    """Return the entries that name no quick test, although their file is among these tests."""
    files = {item.path.relative_to(TESTS).as_posix() for item in items}
    found = {name for item in items if level_of(item) == "quick" for name in names_of(item)}
    return sorted(entry for entry in ENTRIES - found
                  if (file := entry.partition("::")[0]) in files or not (TESTS / file).exists())
