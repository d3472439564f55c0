"""Getting a dump as redis-cli does, and looking into it."""

import contextlib
import subprocess

import pytest
import redis

from resp_kv.cli.transfer import rdb_file
from resp_kv.rdb.versions import value_in
from tests.e2e.conftest import tool
from tests.e2e.moving_in.sources import program
from tests.e2e.server import eventually, read_reply_line
from tests.e2e.two_servers import TIMEOUT_S, redis_server


def run_cli(port, *words, cli=None):
    return subprocess.run([cli or tool("redis-cli"), "-p", str(port), *map(str, words)], capture_output=True,
                          timeout=TIMEOUT_S, check=False)


def dump(node, path, *options):
    done = run_cli(node.port, *options, "--rdb", path)
    assert done.returncode == 0, done.stderr
    return path


def begin_sync(node):
    """Send a bare SYNC, and return the socket and the length of the file, of which nothing is read yet."""
    sock = node.socket()
    sock.sendall(b"SYNC\r\n")
    line = read_reply_line(sock).strip()
    assert line.startswith(b"$"), line
    return sock, int(line[1:])


def parsed(path):
    """Return ({(database, key): bytes or list of items}, the libraries), after checking the checksum."""
    with rdb_file.opened(str(path)) as file:
        _, libraries = file.survey(0, lambda _: None)
        pairs = [((database, value.key), shown(value.decoded()))
                 for database, value in file.keys(lambda _: None)]
    assert len(dict(pairs)) == len(pairs)
    return dict(pairs), libraries


def shown(value):
    if value.content is not None:
        return list(value.content.items())
    return value_in(value.payload)[1].string() if value.is_string else value.payload


def installed(server, name="redis-server"):
    if not program(server, name).exists():
        pytest.skip("run tests/e2e/moving_in/install_servers first")
    return program(server, name)


@contextlib.contextmanager
def loaded(path, server):
    """Give the port of a real server that has started with this file."""
    options = "--dbfilename", path.name, "--sanitize-dump-payload", "yes"
    with redis_server(path.parent, *options, program=server) as port, redis.Redis(port=port) as client:
        eventually(lambda: not client.info("persistence")["loading"])
        yield port
