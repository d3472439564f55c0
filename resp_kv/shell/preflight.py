"""What an operator can get wrong, tried before the data is opened: each mistake has its own sentence.

`bound` also makes the sockets that the server then listens on, so that a port which is lost in between
is told in the same words.
"""

import contextlib
import errno
import logging
import os
import socket
import tempfile
from collections.abc import Callable
from typing import Any

from resp_kv.config.addresses import (
    BUS_PORT_OFFSET,
    CLUSTER_CLIENT_OFFSET,
    bus_port,
    cluster_client_port,
    is_optional,
    plain_address,
)
from resp_kv.shell.folder_version import too_new
from resp_kv.shell.redis_folder import why_of_redis
from resp_kv.shell.tls import contexts
from resp_kv.shell.unfinished_folder import why_unfinished
from resp_kv.shell.users.start import check_users
from resp_kv.users.users import UsersError

log = logging.getLogger("resp_kv.server")

SOCKET_PATH_BYTES_MAX = 107


class CannotStart(Exception):
    """One sentence for the operator: what is wrong, and which directive changes it."""


class PortInUse(CannotStart):
    pass


def check(config, processes=1):
    """Users, certificates, ports and folder; CannotStart."""
    check_files(config, processes)
    if reason := why_unfit(config):
        raise CannotStart(reason)
    if config.get("cluster-enabled"):
        from resp_kv.shell.cluster.announcing import doubts  # a single node does without it

        for doubt in doubts(config):
            log.warning("%s", doubt)
    for directive, port, addresses in ports(config):
        for word in addresses:
            sock = bound(word, port, directive)
            if sock is not None:
                sock.close()
    make_data_folder(config.get("dir"))


def why_unfit(config):
    """Return why no node may start in the data folder, or ""."""
    folder = config.get("dir")
    return why_unfinished(folder) or too_new(folder) or why_of_redis(folder, config.get("dbfilename"))


def check_files(config, processes):
    """Users, certificates and the announced place, which can be tried beside a running node; CannotStart."""
    try:
        check_users(config, processes)
        contexts(config.get)
    except (UsersError, ValueError) as error:
        raise CannotStart(error) from None
    if config.get("cluster-enabled"):
        from resp_kv.shell.cluster.announcing import mistakes

        for mistake in mistakes(config):
            raise CannotStart(mistake)


def ports(config):
    """(directive, port, addresses) of those that this node will listen on."""
    port, addresses = config.get("port"), config.get("bind")
    if port:
        yield "port", port, addresses
    if config.get("tls-port"):
        yield "tls-port", config.get("tls-port"), addresses
    if cluster_client_port(config.get):
        yield "cluster-client-port", cluster_client_port(config.get), addresses
    for name in ("shared-port", "sentinel-port", "sentinel-read-port"):
        if config.get(name):
            yield name, config.get(name), addresses
    if config.get("cluster-enabled"):
        yield "cluster-port", bus_port(config.get), addresses
    for name, bind in (("metrics-port", "metrics-bind"), ("console-port", "console-bind")):
        if config.get(name):
            yield name, config.get(name), config.get(bind)


def listening(config: Any, directive: str,
              prepare: Callable[[socket.socket], None] = lambda sock: None) -> list[socket.socket]:
    """Return the non-blocking sockets of one of the `ports`. `prepare` sets the options that connections
    inherit. Raises CannotStart."""
    sockets = []
    for name, port, addresses in ports(config):
        for word in addresses if name == directive else ():
            if sock := bound(word, port, directive):
                try:
                    prepare(sock)
                    sock.listen(config.get("tcp-backlog"))
                except OSError as error:
                    raise cannot_listen(error, plain_address(word), port, directive) from None
                sock.setblocking(False)
                sockets.append(sock)
    return sockets


def bound(word, port, directive):
    """A socket on an address of `bind`; None where that may be missing, and is."""
    host = plain_address(word)
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    sock = None
    try:
        sock = socket.socket(family, socket.SOCK_STREAM)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if directive == "shared-port":
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        sock.bind((host, port))
    except OSError as error:
        if sock is not None:
            sock.close()
        if is_optional(word) and error.errno != errno.EADDRINUSE:
            return None
        raise cannot_listen(error, host, port, directive) from None
    return sock


def bind_to_path(sock, path):
    """A path that is too long for bind(2), as one in a deep `dir` may be, is bound from its own folder."""
    if len(os.fsencode(path)) <= SOCKET_PATH_BYTES_MAX:
        sock.bind(path)
        return
    with contextlib.chdir(os.path.dirname(path)):
        sock.bind(os.path.basename(path))


def cannot_listen(error, host, port, directive):
    """The CannotStart for an OSError of bind(2) or listen(2)."""
    if error.errno != errno.EADDRINUSE:
        return CannotStart(f"cannot listen on {host} port {port} ({directive}, bind): {error.strerror}")
    if directive == "port":
        other = 6380 if port != 6380 else 6381
        return PortInUse(f"port {port} is already in use; take another one: --port {other}, or make "
                         f"serve PORT={other}")
    if directive == "cluster-client-port":
        return PortInUse(f"port {port} is already in use; take another one with --{directive} (it is the "
                         f"client port plus {CLUSTER_CLIENT_OFFSET} where none is given)")
    if directive != "cluster-port":
        return PortInUse(f"port {port} is already in use; take another one with --{directive}")
    return PortInUse(f"bus port {port} is already in use; take another one with --cluster-port (it is "
                     f"the client port plus {BUS_PORT_OFFSET} where none is given)")


def make_data_folder(path):
    try:
        if not os.path.isdir(path):
            os.makedirs(path)
            log.info("created the data folder %s", path)
        with tempfile.TemporaryFile(dir=path):
            pass
    except OSError as error:
        if error.errno == errno.ENOSPC:
            return  # a full disk serves reads
        raise CannotStart(f"cannot write in the data folder {path} (dir): {error.strerror}") from None
    if os.path.exists(os.path.join(path, "node-1", "node.json")):
        log.warning("%s holds the nodes of a local cluster, whose data is not read: `resp-kv local --dir %s` "
                    "starts them", path, path)
