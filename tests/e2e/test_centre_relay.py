"""The centre relay on real nodes, with TLS and `appendfsync always`, while the relay freezes and dies."""

from random import Random

from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually

OPTIONS = ("--replication-factor", "a:1,b:3", "--write-consistency", "EACH_QUORUM", "--appendfsync", "always",
           "--tls-cluster", "yes", "--write-request-timeout", "20000", *FEW_PARTITIONS)
FAR = (1, 2, 3)


def stat(client, name):
    return client.info("cluster")[f"centre_relay_{name}"]


@needs_openssl
def test_writes_cross_once_and_outlast_their_relay(tmp_path, tmp_path_factory):
    def write(*sizes):
        with clients[0].pipeline(transaction=False) as pipeline:
            for size in sizes:
                key = f"key {len(written)}"
                written[key] = random.randbytes(size)
                pipeline.set(key, written[key])
            assert all(pipeline.execute())

    def relay_of_a_write():
        before = {node: stat(clients[node], "passed_on") for node in FAR}
        write(10_000)
        return next((node for node in FAR if stat(clients[node], "passed_on") == before[node] + 2), None)

    def freeze_a_relay_in_use():
        """One that freezes while it owes an answer may count as silent, and is then given no write."""
        relay, failures = eventually(relay_of_a_write), stat(clients[0], "failures")
        cluster.freeze(relay)
        write(*[10_000, 10] * 20)
        if stat(clients[0], "failures") > failures:
            return relay
        cluster.thaw(relay)
        return None

    def is_relayed(size):
        sent = stat(clients[0], "sent")
        write(size)
        return stat(clients[0], "sent") > sent

    tls = tls_options(make_certificates(tmp_path_factory.mktemp("certificates")))
    random, written = Random(1), {}
    with Cluster(tmp_path, *OPTIONS, *tls, nodes=4, dcs="abbb") as cluster:
        clients = cluster.clients()
        write(10_000, 10, 2_000_000, 10, 10_000)
        relay = eventually(freeze_a_relay_in_use)
        cluster.kill(relay)
        eventually(lambda: is_relayed(10_000))
        for node in set(FAR) - {relay}:
            clients[node].execute_command("KV.CONSISTENCY", "READ", "LOCAL_ONE")
            assert [key for key, value in written.items() if clients[node].get(key) != value] == []
        eventually(lambda: stat(clients[0], "bytes") == 0)
        clients[0].config_set("maxmemory", "160mb")
        eventually(lambda: is_relayed(10_000) and not is_relayed(6_000_000))
