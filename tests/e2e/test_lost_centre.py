"""The data centre with most voters is lost for good, and the operator goes on with the other one."""

from tests.e2e.cluster import Cluster, accepted
from tests.e2e.server import eventually
from tests.e2e.test_advice import QUICK, at, run, says, settle, topology

OPTIONS = (*QUICK, "--replication-factor", "a:3,b:3")


def succeed(*words):
    code, said = run(*words)
    assert code == 0, said


def test_the_other_centre_takes_over(tmp_path):
    with Cluster(tmp_path, *OPTIONS, nodes=6, dcs="aaabbb") as cluster:
        voting = [member["dc"] for member in topology(cluster[0])["members"] if member["votes"] == "yes"]
        home = min("ab", key=voting.count)
        survivors = [node for node, dc in zip(cluster.nodes, cluster.dcs, strict=True) if dc == home]
        lost = [node for node in cluster.nodes if node not in survivors]
        first, second, _ = survivors
        eventually(lambda: all(node.client().info("cluster")["shared_users"] == "yes" for node in cluster))
        lost[0].client().execute_command("ACL", "SETUSER", "before", "on", ">secret")
        for database in 0, 1:
            lost[0].client(db=database).incr("n")
        cluster.catch_up()                 # a majority includes only one of the survivors
        eventually(lambda: all("before" in node.client().acl_users() for node in survivors))
        for node in lost:
            node.kill()

        second.kill()
        second.start()
        says(f"{at(second)} takes no writes and moves no data until most nodes agree on the time",
             "status", "--at", at(first))
        first.stop()
        succeed("cluster", "recover", first.data, *[f"--dead={at(node)}" for node in lost])
        first.start()
        eventually(lambda: accepted(lambda: first.client().execute_command("ACL", "SETUSER", "after")))
        succeed("cluster", "replication", f"{home}:3", "--at", at(first))
        for node in lost:
            succeed("cluster", "remove", at(node), "--at", at(first))
        settle(first, 3)
        succeed("cluster", "remove", at(lost[0]), "--at", at(first))

        for database in 0, 1:
            assert [node.client(db=database).incr("n") for node in survivors] == [2, 3, 4]
        assert {"before", "after"} <= set(second.client().acl_users())
        says("healthy", "status", "--at", at(second))
