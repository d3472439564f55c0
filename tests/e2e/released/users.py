"""Shared users, and changes of them that an absent node has missed. Its own files still have the old ones."""

from tests.e2e.released.release import ask

ACL_FILE = "users.acl"                     # in the data folder
SHARING = ("--cluster-shared-users", "yes", "--aclfile", ACL_FILE)
LEVELS = "app READ ONE"


def write_acl_files(nodes):
    for node in nodes:
        node.data.mkdir()
        (node.data / ACL_FILE).write_text("user app on >first ~app:* +get\nuser revoked on >first +@all\n")


def change_users(link):
    ask(link, "ACL", "SETUSER", "app", "<first", ">second", "+set")
    ask(link, "ACL", "SETUSER", "added", "on", ">second", "&news", "+publish")
    ask(link, "ACL", "DELUSER", "revoked")
    ask(link, "CONFIG", "SET", "user-consistency", LEVELS)
    ask(link, "ACL", "SAVE")
