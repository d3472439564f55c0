"""The file of users that `aclfile` names. A path that is not absolute begins in `dir`, as with Redis."""

import logging

from resp_kv.config.text import read_text
from resp_kv.errors import CommandError
from resp_kv.shell.durable_file import replace_file
from resp_kv.users.files import UsersError

log = logging.getLogger("resp_kv.server")


def read_users(config):
    """Its text. Raises UsersError."""
    path = config.path_of("aclfile")
    try:
        return read_text(path).encode("utf-8", "surrogateescape")
    except OSError as error:
        raise UsersError(f"Error loading ACLs, opening file '{path}': {error.strerror}") from None


def save_users(config, text):
    """Durably. Raises CommandError."""
    path = config.path_of("aclfile")
    try:
        replace_file(path, text)
    except OSError as error:
        log.warning("cannot write %s (aclfile): %s", path, error.strerror)
        raise CommandError("ERR There was an error trying to save the ACLs. Please check the server logs for "
                           "more information") from None
