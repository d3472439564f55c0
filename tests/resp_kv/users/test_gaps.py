"""A running node without a cluster-secret accepts no first login, which any local process could avoid."""

from contextlib import closing

import pytest

from resp_kv.config.config import Config
from resp_kv.users.files import UsersError
from resp_kv.users.gaps import needs_certificate
from tests.resp_kv.rig import Rig

CLOSING = ["CONFIG SET requirepass word", "ACL SETUSER default >word", "ACL SETUSER default off",
           "ACL SETUSER default -@write"]


@pytest.mark.parametrize("command", CLOSING)
@pytest.mark.parametrize("secret", ["", "s" * 32])
def test_a_first_login_needs_a_secret(tmp_path, command, secret):
    with closing(Rig(tmp_path, cluster_enabled="yes", cluster_secret=secret)) as rig:
        assert rig.run("ACL", "SETUSER", "writer", "on", ">word", "~*", "+@all") == b"OK"
        before = rig.node.users.lines
        reply = rig.run(*command.split())
        if secret:
            assert reply == b"OK"
        else:
            assert "cluster-secret is missing" in str(reply)
            assert rig.node.users.lines == before and not rig.config.get("requirepass")
            with pytest.raises(UsersError, match="cluster-secret is missing"):
                rig.node.users.check_loadable(b"user default off")


@pytest.mark.parametrize(("more", "is_gap"), [
    ({}, True), ({"port": 1}, False), ({"tls-cluster": "yes"}, False), ({"tls-auth-clients": "no"}, False)])
def test_a_client_certificate_counts_as_a_login(more, is_gap):
    tls = {"port": 0, "tls-port": 2, "tls-cert-file": "a", "tls-ca-cert-file": "b"}
    assert needs_certificate(Config(tls | more)) == is_gap
