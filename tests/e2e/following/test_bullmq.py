"""The whole move under a running BullMQ, with passwords and TLS on both sides: every job is done once."""

import contextlib
import os
import subprocess

import pytest

from resp_kv.cli.transfer.follow.source.shards import RIGHTS
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.following.harness import assert_same, real, three_nodes
from tests.e2e.moving_in.sources import SERVERS
from tests.e2e.server import Node
from tests.e2e.test_node_clients import FOLDER, node_js  # noqa: F401
from tests.e2e.two_servers import TIMEOUT_S, free_port

PASSWORD = "secret"


@contextlib.contextmanager
def target_of(nodes, folder, certificates):
    """Give a node and its URL. The user `mover` has a password, and the default user needs none."""
    options = ("--user", f"mover on >{PASSWORD} ~* &* +@all", *tls_options(certificates))
    with contextlib.ExitStack() as stack:
        port = free_port()
        if nodes == 1:
            node = stack.enter_context(Node(folder, *options, "--tls-port", str(port)))
        else:
            cluster = three_nodes(folder, "standalone", *options)
            cluster[0].options += ("--tls-port", str(port))
            node = stack.enter_context(cluster)[0]
        yield node, f"rediss://mover:{PASSWORD}@localhost:{port}"


@pytest.mark.long
@needs_openssl
@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("server", SERVERS)
def test_every_job_is_done_once(server, nodes, node_js, follow, tmp_path):  # noqa: F811
    def application(*arguments, **environment):
        with open(tmp_path / "jobs", "a") as output:
            return subprocess.Popen([node_js, "moving.mjs", *map(str, arguments)], cwd=FOLDER, stdout=output,
                                    env=os.environ | environment)

    def jobs(kind):
        lines = (tmp_path / "jobs").read_text().split("\n")[:-1]
        return sorted(int(line.split()[1]) for line in lines if line.startswith(kind))

    def let_jobs_pass(tool):
        before = len(jobs("done"))
        tool.wait_for(lambda: len(jobs("done")) > before + 15)

    certificates, tls_port = make_certificates(tmp_path), free_port()
    files = (f"?ssl_ca_certs={tmp_path}/ca.crt&ssl_certfile={tmp_path}/client.crt"
             f"&ssl_keyfile={tmp_path}/client.key")
    with (real(tmp_path / "source", "--tls-port", str(tls_port), *tls_options(certificates), server=server,
               password=PASSWORD) as source,
          target_of(nodes, tmp_path, certificates) as (node, target_url)):
        source.execute_command("ACL", "SETUSER", "follower", "on", f">{PASSWORD}", *RIGHTS.split())
        urls = f"rediss://follower:{PASSWORD}@localhost:{tls_port}{files}", target_url + files
        old = application(source.port, PASSWORD, FIRST="1")
        try:
            tool = follow(*urls).wait_until_safe()
            let_jobs_pass(tool)
            source.client_kill_filter(_type="replica")
            let_jobs_pass(tool)
            tool.kill()
            tool = follow(*urls).wait_until_safe()
            let_jobs_pass(tool)
            old.terminate()
            assert old.wait(TIMEOUT_S) == 0
        finally:
            old.kill()
        source.delete("bull:moving:stalled-check")         # it might expire during the comparison
        tool.switch()
        assert_same(source, node)
        assert source.info("stats")["sync_full"] == 1 and len(jobs("done")) < len(jobs("added"))
        new = application(node.port)
        try:
            assert new.wait(TIMEOUT_S) == 0
        finally:
            new.kill()
    assert jobs("done") == jobs("added")
