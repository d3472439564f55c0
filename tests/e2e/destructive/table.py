"""Every subcommand of `resp-kv`: what it deletes or overwrites, and how that is tried.

A new subcommand needs a row here, and so does a new option of one that deletes or overwrites.
"""

from typing import NamedTuple

from tests.e2e.destructive import mistakes as m
from tests.e2e.destructive import scenarios as s


class Row(NamedTuple):
    """`options`: all that it had when it was last reviewed. `scenarios` are run twice and interrupted, and
    `mistakes` must be refused. `tests`, relative to tests/e2e, try what needs a cluster."""

    destroys: str
    options: str
    scenarios: tuple = ()
    mistakes: tuple = ()
    tests: tuple = ()


HARMLESS = ("completion", "config", "doctor", "dump", "hints", "status", "top", "where", "cluster status")
ON_A_CLUSTER = ("destructive/test_cluster.py::test_changes_of_a_running_cluster_twice",)
CHANGE = "--at --password --plan --watch"

DESTRUCTIVE = {
    "import": Row(
        "keys and libraries of the same name; with --delete, all that the source lacks; --follow and its "
        "options are tried in tests/e2e/following",
        "--to --db --delete --all-databases --merge --resume --follow --switch --detach --start-over",
        (s.ImportServer, s.ImportFile),
        (m.import_into_itself, m.import_into_itself_by_another_name, m.import_a_foreign_file,
         m.import_half_a_file),
        ("destructive/test_cluster.py::test_an_import_between_two_nodes_of_one_cluster_is_refused",
         "destructive/test_redis.py::test_an_import_from_a_replica_into_its_primary_is_refused",
         "destructive/test_redis.py::test_an_import_between_two_nodes_of_a_redis_cluster_is_refused")),
    "export": Row(
        "an earlier export", "--from --match --scan", (s.Export,),
        (m.export_over_the_dump_of_a_redis, m.export_over_a_text_about_redis,
         m.export_over_the_lock_of_a_running_node)),
    "backup": Row(
        "with --keep, older backups of the same cluster",
        "--at --password --keep --every --list --verify --name --scratch",
        (s.Backup, s.Verify), (m.back_up_over_a_file,)),
    "restore": Row(
        "with --to, keys and libraries of the same name",
        "--to --name --time --db --key --match --scratch --node --port",
        (s.RestoreIntoFolder, s.RestoreIntoServer),
        (m.restore_over_a_running_node, m.restore_over_the_backups, m.restore_over_foreign_files,
         m.restore_with_the_port_of_a_running_node)),
    "check": Row(
        "nothing, but --salvage fills a folder", "--salvage", (s.Salvage,),
        (m.salvage_a_running_node, m.salvage_over_a_running_node, m.salvage_into_itself,
         m.salvage_the_parent_folder),
        ("destructive/test_cluster.py::test_salvaged_members_are_the_same_cluster",)),
    "clock": Row(
        "with --heal, tables that have future timestamps", "--heal", (s.HealClock,),
        (m.heal_a_running_node, m.heal_the_parent_folder, m.look_at_the_clock_of_foreign_files)),
    "cluster recover": Row(
        "the topology document", "--dead --password", (s.Recover,),
        (m.recover_a_running_node, m.recover_foreign_files, m.recover_from_a_node_that_runs,
         m.recover_from_itself)),
    "pod prepare": Row(
        "the files of a node that was sent away and has left", "", (s.PreparePod,),
        (m.prepare_a_pod_whose_node_runs,)),
    "serve": Row(
        "its data folder, pidfile and Unix socket", "", (),
        (m.serve_a_running_node, m.serve_a_running_node_with_processes),
        ("test_foreign_files.py::test_a_node_deletes_only_its_own_files",
         "test_kill.py::test_kill_twice_while_starting")),
    "local": Row(
        "its list of nodes; --stop ends them",
        "--nodes --port --dir --dc --weight --set --wait --stop --standalone --sentinel --dev", (),
        (m.make_a_local_cluster_of_a_running_node, m.make_a_local_cluster_among_foreign_files,
         m.stop_a_running_node_as_a_local_cluster),
        ("test_local.py::test_one_dies_comes_back_and_all_stop",)),
    "pod stop": Row(
        "its node's copies, once they are handed over", "--at --password --wait",
        tests=("test_advice.py::test_the_hooks_of_a_stateful_set_of_four_end",
               "destructive/test_cluster.py::test_a_node_that_stays_after_all_may_not_be_emptied")),
    "autoscale": Row(
        "the files of a node that it has sent away", "--policy --dir --at --password --dry-run",
        tests=("test_autoscale.py::test_it_grows_with_the_load_and_shrinks_again",)),
    "bench": Row(
        "the keys resp-kv-bench:N", "--at --password --seconds --clients --pipeline --keys --size --reads",
        tests=ON_A_CLUSTER),
    "scrub": Row("damaged blocks", "--at --password",
                 tests=("damage/test_mending.py::test_the_scrub_on_request_finds_what_nobody_reads",)),
    "reclaim": Row("deleted and expired data", "--at --password --stop",
                   tests=("test_dead_data.py::test_one_node_frees_what_is_dead_and_keeps_the_rest",)),
    "repair": Row(
        "outdated versions; --accept-loss gives up what only absent nodes have",
        "--at --password --accept-loss",
        tests=(*ON_A_CLUSTER,
               "test_power_cuts.py::"
               "test_the_others_wait_for_the_node_that_knows_until_an_operator_gives_it_up")),
    "cluster leave": Row(
        "a node's copies, once they are handed over", f"{CHANGE} --force", tests=ON_A_CLUSTER),
    "cluster remove": Row("a dead node's membership", f"{CHANGE} --force", tests=ON_A_CLUSTER),
    "cluster replace": Row("a dead node's membership", CHANGE, tests=ON_A_CLUSTER),
    "cluster weight": Row("copies that have moved", CHANGE, tests=ON_A_CLUSTER),
    "cluster replication": Row("copies beyond the new number", CHANGE, tests=ON_A_CLUSTER),
    "cluster abort": Row("copies that were being filled", "--at --password", tests=ON_A_CLUSTER),
    "cluster upgrade": Row("the way back to the release before", "--at --password", tests=ON_A_CLUSTER),
    "cluster restart": Row(
        "nothing, but it ends processes", "--at --password",
        tests=("destructive/test_cluster.py::test_a_rolling_restart_is_killed_and_repeated",)),
}
