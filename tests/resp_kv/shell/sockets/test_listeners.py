import socket

import pytest

from resp_kv.shell.sockets.listeners import KEEPALIVE_S_MAX, set_client_options


@pytest.mark.parametrize("keepalive_s", [0, 300, 100_000])
def test_a_connection_has_the_options_of_its_listener(keepalive_s):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        set_client_options(listener, 7)
        set_client_options(listener, keepalive_s)
        with socket.create_connection(listener.getsockname()), listener.accept()[0] as accepted:
            assert accepted.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
            assert accepted.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE) == bool(keepalive_s)
            if keepalive_s:
                idle_s = accepted.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE)
                assert idle_s == min(keepalive_s, KEEPALIVE_S_MAX)
