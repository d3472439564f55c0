"""Serves cluster version 1, in which ACL LOAD disconnects all who are logged in by name, at every node.

    USERS LOGOUT          the callee does so with its clients

Remove with it: the line that sends this message, and the case that takes it, in
resp_kv/member/users/shared.py.
"""

from typing import Any

from resp_kv.node.legacy import disconnect_named, is_upgraded


def send_logout(shared: Any) -> None:
    """Tell the other nodes of an ACL LOAD, unless the cluster is upgraded. `shared` is the SharedUsers."""
    if not is_upgraded(shared.node):
        for member in shared.local.others():
            shared.send(member, b"LOGOUT")


def receive_logout(shared: Any) -> None:
    disconnect_named(shared.users)
