"""What the directives tls-* come to, with certificates that openssl has made."""

import contextlib
import shutil
import ssl

import pytest

from resp_kv.cli.failure import Failure
from resp_kv.cli.serving import serve
from resp_kv.config import config as configuration
from resp_kv.errors import CommandError
from resp_kv.shell.certificates import read_certificates
from resp_kv.shell.tls import Tls, client_context
from tests.e2e.certificates import date, make_certificates, needs_openssl, openssl, tls_options

pytestmark = needs_openssl
AES_128, AES_256 = "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"


@pytest.fixture(scope="module")
def originals(tmp_path_factory):
    return make_certificates(tmp_path_factory.mktemp("certificates"))


@pytest.fixture
def folder(originals, tmp_path):
    return shutil.copytree(originals, tmp_path / "certificates")


def options(folder, *more):
    return ["--dir", str(folder), "--port", "0", "--tls-port", "6380", *tls_options(folder), *more]


def trial(folder, *more):
    """Return what --test-config objects to."""
    try:
        serve([*options(folder, *more), "--test-config"])
    except Failure as failure:
        return str(failure)
    return ""


def chosen_cipher(server, client):
    upward, downward = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(downward, upward), server.wrap_bio(upward, downward, server_side=True)
    for end in ends * 3:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return ends[0].cipher()[0]


@pytest.mark.parametrize("choice, cipher", [("no", AES_128), ("yes", AES_256)])
def test_whose_order_of_ciphers_counts(folder, choice, cipher):
    config = configuration.read(options(folder, "--tls-protocols", "TLSv1.2", "--tls-ciphers",
                                        f"{AES_256}:{AES_128}", "--tls-prefer-server-ciphers", choice))
    client = client_context(config.get)
    client.set_ciphers(f"{AES_128}:{AES_256}")
    assert chosen_cipher(Tls(config).server, client) == cipher


@pytest.mark.parametrize("days, said", [((-2, -1), "expired on 20"), ((1, 2), "is not valid before 20")])
@pytest.mark.parametrize("name, directive", [
    ("node", "tls-cert-file"), ("client", "tls-client-cert-file"), ("ca", "tls-ca-cert-file")])
def test_the_trial_refuses_a_certificate_that_is_out_of_date(folder, name, directive, days, said):
    more = ("--tls-client-cert-file", "client.crt", "--tls-client-key-file", "client.key")
    assert trial(folder, *more) == ""
    date(folder, name, *days)
    assert trial(folder, *more).startswith(f"{directive}: ") and said in trial(folder, *more)


def test_a_certificate_that_lasts_beyond_2049_is_valid(folder):
    date(folder, "node", -1, 40 * 365)
    assert trial(folder) == ""


def test_a_trusted_certificate_is_read_behind_a_damaged_one(folder):
    openssl(folder, "x509", "-in", "ca.crt", "-addtrust", "serverAuth", "-out", "trusted")
    damaged = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
    (folder / "bundle").write_text(damaged + (folder / "trusted").read_text())
    [found] = read_certificates("tls-ca-cert-file", folder / "bundle")
    assert [found] == read_certificates("tls-ca-cert-file", folder / "ca.crt") and not found.problem


def test_an_expired_authority_counts_only_where_it_is_needed(folder):
    valid, other = [(folder / name).read_text() for name in ("ca.crt", "other.crt")]
    date(folder, "ca", -2, -1)
    expired = (folder / "ca.crt").read_text()
    for name, text in (("renewed", expired + valid), ("needed", other + expired)):
        (folder / name).write_text(text)
    assert trial(folder, "--tls-ca-cert-file", "renewed") == ""
    assert "expired" in trial(folder, "--tls-ca-cert-file", "needed")
    own = ("--tls-cert-file", "other.crt", "--tls-key-file", "other.key")
    assert trial(folder, *own, "--tls-ca-cert-file", "needed") == ""
    assert "expired" in trial(folder, *own)
    (folder / "authorities").mkdir()
    (folder / "authorities" / "0123abcd.0").write_text(expired)
    assert "tls-ca-cert-dir" in trial(folder, "--tls-ca-cert-file", "", "--tls-ca-cert-dir", "authorities")


def test_an_expired_certificate_does_not_replace_a_valid_one(folder):
    config = configuration.read(options(folder))
    tls = Tls(config)
    date(folder, "client", -2, -1)
    with pytest.raises(CommandError, match="expired"):
        config.set({"tls-cert-file": "client.crt", "tls-key-file": "client.key"})
    in_use = tls.server
    date(folder, "node", -2, -1)
    with pytest.raises(ValueError, match="expired"):
        tls.load()
    assert tls.server is in_use


def test_a_node_starts_with_an_expired_certificate_and_warns(folder, caplog):
    date(folder, "node", -2, -1)
    config = configuration.read(options(folder))
    assert Tls(config).server is not None and "tls-cert-file: the certificate expired" in caplog.text
    config.set({"tls-auth-clients": "no"})
