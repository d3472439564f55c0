"""The parts of the client that need no server.

Its behaviour is tested against real nodes, in test_client_helper.py and test_client_faults.py of tests/e2e.
"""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.quorum import outcome
from resp_kv.client import Client, Codec, union
from resp_kv.client.endpoints import endpoints
from resp_kv.client.errors import MAY_HAVE_HAPPENED

ROOT = Path(__file__).parents[3]


def test_union_of_deleted_siblings():
    assert union([None, {"a"}, {"b"}]) == {"a", "b"}
    assert union([None, None]) is None
    assert union([set(), None]) == set()


@pytest.mark.parametrize("nodes", ["127.0.0.1", "", ":1", "a:x", []])
def test_bad_addresses(nodes):
    with pytest.raises(ValueError, match="such as '127.0.0.1:7001'"):
        Client(nodes)


def test_a_codec_can_be_made_with_the_type_of_its_values():
    assert Codec[int](b"%d".__mod__, int).decode(b"7") == 7


def test_an_update_does_not_end_in_silence_without_a_try():
    with pytest.raises(ValueError, match="retries must not be negative"):
        Client("a:1").update("key", str.upper, retries=-1)


def test_options_that_would_break_the_promises():
    for name in ("decode_responses", "retry_on_timeout", "retry", "retry_on_error"):
        with pytest.raises(TypeError, match=f"{name} is decided by resp_kv.client"):
            Client("a:1", **{name: True})
    with pytest.raises(TypeError, match="decode_responses"):
        Client("redis://a:1?decode_responses=yes")


@pytest.mark.parametrize("url", [
    "redis://:12/cret@host", "redis://:se#cret@host:1", "redis://app:1?cret@host", "redis://:se[cret@host",
    "redis://host?password=se#cret", ":secret@host:1", "http://:secret@host", "redis://:secret@host/one",
    "unix://:secret@"])
def test_a_faulty_url_names_percent_encoding_and_shows_no_password(url):
    with pytest.raises(ValueError, match="percent-encoding") as raised:
        Client(url)
    assert "cret" not in str(raised.value) and raised.value.__cause__ is None


@pytest.mark.parametrize("nodes, options", [
    ("a:1", {"ssl_ca_certs": "ca.crt"}), ("redis://a?ssl=false", {}),
    ("redis://a?ssl_ca_certs=ca.crt", {}), ("unix:///a", {"ssl": True})])
def test_tls_is_never_left_out_in_silence(nodes, options):
    with pytest.raises(ValueError, match="TLS"):
        Client(nodes, **options)


def test_a_redirection_keeps_the_login_the_database_and_tls():
    [endpoint] = endpoints("rediss://app:secret@a:1/2", {})
    assert endpoint.moved_to(("b", 3)) == endpoints("rediss://app:secret@b:3/2", {})[0]
    assert "secret" not in repr(endpoint)


def test_without_redis_py_the_sentence_says_what_to_install():
    program = "import sys; sys.modules['redis'] = None; import resp_kv.client"
    done = subprocess.run([sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.stderr.splitlines()[-1] == (
        "ImportError: resp_kv.client needs redis-py, which is not installed: "
        "pip install 'redis[hiredis]'")


def test_the_words_of_the_server_are_known_here():
    """The fate of a write hangs on words that the cluster writes."""
    class Request:
        text, timeout_ms, client_level = "", 5, 2
        may_take_effect = True
        plan = SimpleNamespace(replicas=())
        tally = SimpleNamespace(acks=1, refused=0, older=0, beside=0, fenced=0,
                                need=SimpleNamespace(total=2, counted=int))

    roster = SimpleNamespace(defaults=SimpleNamespace(read_timeout_ms=5, write_timeout_ms=5))
    assert outcome.no_quorum(roster, Request, True).startswith("NOQUORUM ")
    assert MAY_HAVE_HAPPENED in outcome.no_quorum(roster, Request, True)
    assert outcome.timed_out(roster, Request, True).startswith("TIMEOUT ")
    Request.may_take_effect = False
    assert MAY_HAVE_HAPPENED not in outcome.no_quorum(roster, Request, True)
