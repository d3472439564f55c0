"""A crash keeps all or none of a transaction with SWAPDB, a change of functions and keys."""

import os
import subprocess

import pytest
import redis

from tests.e2e.server import Node

LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
# Once there is a file `armed`, the process dies at the next such call that names the file.
CRASH = """
import os

def crashing(*paths, usual=os.{call}):
    if os.path.exists({armed!r}) and str(paths[-1]).endswith({name!r}):
        if len(paths) == 2:
            usual(*paths)
        os._exit(9)
    usual(*paths)

os.{call} = crashing
"""


@pytest.mark.parametrize("call, name, is_kept", [("replace", "functions.json", False),
                                                 ("remove", "kv-undo", True)])
def test_a_transaction_with_changes_of_files_is_atomic(tmp_path, call, name, is_kept):
    armed = tmp_path / "armed"
    (tmp_path / "sitecustomize.py").write_text(CRASH.format(call=call, name=name, armed=str(armed)))
    node = Node(tmp_path)
    node.start(env=os.environ | {"PYTHONPATH": str(tmp_path)}, stdin=subprocess.DEVNULL)
    try:
        node.client().set("old", 1)
        armed.touch()
        with pytest.raises(redis.ConnectionError):
            node.client().pipeline().swapdb(0, 1).function_load(LIBRARY).set("new", 1).execute()
    finally:
        node.kill()
    with node:
        found = node.client().keys(), node.client(db=1).keys(), len(node.client().function_list())
    assert found == (([b"new"], [b"old"], 1) if is_kept else ([b"old"], [], 0))
    assert not (node.data / "kv-undo").exists()
