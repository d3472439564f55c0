"""A failed connection names its cause, with --at and with a URL; and a URL takes the environment's login."""

import shutil
import socket

import pytest

from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.servers import Server, source_server
from tests.e2e.certificates import date, needs_openssl, renew, tls_options
from tests.e2e.server import Node, eventually
from tests.e2e.tools.site import lasting_certificates, run, tls_variables
from tests.e2e.two_servers import free_port

pytestmark = needs_openssl


@pytest.fixture
def folder(tls_node, tmp_path, monkeypatch):
    """A copy of the certificates of `tls_node`, which the environment names."""
    copy = shutil.copytree(tls_node.certificates, tmp_path / "certificates")
    for name, value in tls_variables(copy).items():
        monkeypatch.setenv(name, value)
    return copy


@pytest.fixture
def vacant():
    """A socket that holds a port, and does not listen."""
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        yield sock


def check(port, cause, scheme="rediss", timeout_s=30):
    with pytest.raises(Failure, match=f"{port}.*{cause}"):
        Connection(f"127.0.0.1:{port}", timeout_s=timeout_s)
    with pytest.raises(Failure, match=f"{port}.*{cause}"):
        Server(f"{scheme}://127.0.0.1:{port}?socket_timeout={timeout_s}")


def test_refused_and_silent(vacant, folder, monkeypatch):
    port = vacant.getsockname()[1]
    check(port, "connection refused")
    vacant.listen()
    check(port, "timed out", timeout_s=0.2)
    monkeypatch.delenv("RESP_KV_CACERT")
    check(port, "timed out", "redis", 0.2)


def test_the_wrong_kind_of_port(tls_node, folder, monkeypatch):
    check(tls_node.port, "plain port, without TLS")
    monkeypatch.delenv("RESP_KV_CACERT")
    check(tls_node.tls_port, "speaks only TLS", "redis")


def test_an_untrusted_node(tls_node, folder):
    shutil.copy(folder / "other.crt", folder / "ca.crt")
    check(tls_node.tls_port, "its certificate is not trusted")


@pytest.mark.parametrize("protocol", ["TLSv1.2", "TLSv1.3"])
def test_client_certificates(tls_node, folder, monkeypatch, protocol):
    tls_node.client().config_set("tls-protocols", protocol)
    date(folder, "client", -2, -1)
    check(tls_node.tls_port, "the client certificate .* has expired")
    for ending in "crt", "key":
        shutil.copy(folder / f"other.{ending}", folder / f"client.{ending}")
    check(tls_node.tls_port, "does not trust the client certificate")
    monkeypatch.delenv("RESP_KV_CERT")
    monkeypatch.delenv("RESP_KV_KEY")
    check(tls_node.tls_port, "wants a client certificate")


def test_the_certificate_of_a_node(folder, tmp_path):
    port = free_port()
    date(lasting_certificates(folder), "node", -2, -1)
    with Node(tmp_path, "--tls-port", str(port), *tls_options(folder)) as node:
        check(port, "its certificate has expired")
        renew(folder, "node", "DNS:kv.example")
        node.client().config_set("tls-cert-file", f"{folder}/node.crt")
        with pytest.raises(Failure, match="its certificate is for another name"):
            Server(f"rediss://127.0.0.1:{port}?ssl_check_hostname=true")
        with Connection(f"127.0.0.1:{port}") as connection:            # it checks no names, like the nodes
            assert connection.ask("PING") == "PONG"


def test_no_member_answers_at_its_announced_address(vacant, tmp_path):
    port = vacant.getsockname()[1]
    with Node(tmp_path, "--cluster-enabled", "yes", "--cluster-announce-port", str(port)) as node:
        eventually(lambda: node.client().cluster("INFO")["cluster_state"] == "ok")
        for words in (["status"], ["doctor"], ["hints"], ["repair"], ["repair", "--accept-loss"], ["scrub"],
                      ["backup", tmp_path / "backups"]):
            code, said = run(*words, "--at", f"127.0.0.1:{node.port}")
            assert code and f"{port}: connection refused" in said, (words, said)


def test_the_login_of_a_url(tmp_path, monkeypatch):
    def user_of(login=""):
        return Server(f"redis://{login}127.0.0.1:{node.port}").client.acl_whoami()

    with Node(tmp_path, "--user", "app", "on", ">word", "+@all") as node:
        url, client = f"redis://127.0.0.1:{node.port}", node.client()
        monkeypatch.setenv("RESP_KV_USER", "app")
        monkeypatch.setenv("REDISCLI_AUTH", "of another server")
        assert source_server(url, None).client.acl_whoami() == "default" and client.acl_log() == []
        assert user_of() == "default"
        monkeypatch.setenv("REDISCLI_AUTH", "word")
        assert user_of() == "app"
        client.config_set("requirepass", "secret")
        assert user_of() == source_server(url, None).client.acl_whoami() == "app"
        assert user_of(":secret@") == "default"
        monkeypatch.delenv("RESP_KV_USER")
        assert user_of("app@") == "app"
        check(node.port, "wrong password for user default", "redis")
        monkeypatch.delenv("REDISCLI_AUTH")
        check(node.port, "needs a password", "redis")
