"""A member that has accepted a proposal to share, and restarts before it hears of the beginning."""

from types import SimpleNamespace

import pytest

from cluster.versions.unix_time import UnixClock
from resp_kv import commands
from resp_kv.config import config as configuration
from resp_kv.member.users.saved import SavedUsers
from resp_kv.shell.user_file import read_users
from resp_kv.shell.users.sources import UserSources
from resp_kv.users.users import Users
from resp_kv.users.versions import differing, names_in, values_of

ADMIN, APP = "user admin on >root +@all\n", "user app on >word +@all\n"


def start(folder, text):
    (folder / "acl").write_text(text)
    config, table = configuration.read(["--aclfile", str(folder / "acl")]), commands.load()
    node = SimpleNamespace(config=config, commands=table, clock=UnixClock(),
                           users=Users(config, table, {}, lambda: read_users(config)))
    path = folder / "users.json"
    file = SimpleNamespace(read=lambda: path.read_bytes() if path.exists() else None, write=path.write_bytes)
    return SavedUsers(node, file, UserSources(node)), values_of(node.users)


@pytest.mark.parametrize(("text", "changed"), [("", []), ("# nobody\n", []), (ADMIN, ["app"])])
def test_only_an_edit_counts_as_its_change(tmp_path, text, changed):
    saved, values = start(tmp_path, ADMIN + APP)
    saved.accept(7, values)
    saved, values = start(tmp_path, text)
    assert names_in(differing(saved.users_at_acceptance(7), values)) == changed
