"""Which of an operator's files defines which users, and requirepass.

A file is ACL_FILE, MAIN_FILE or the path of an included file. The first two are not known by their paths, so
they may be moved. The command line counts as a part of the main file.
"""

from typing import Any

from resp_kv.users.rules import shown
from resp_kv.users.users import DEFAULT, give_password
from resp_kv.users.versions import DEFAULT_LOGIN, LOGIN, RIGHTS, Rules, Values

ACL_FILE, MAIN_FILE = "(aclfile)", "(configuration)"

ByFile = dict[str, Values]                 # without the files that count as empty


def keys_of(name: bytes) -> tuple[str, str]:
    return LOGIN + shown(name), RIGHTS + shown(name)


def implied_default(users: Any, requirepass: Rules) -> Values:
    """Return the values of the user `default` where no line defines it. `users` is the node's Users."""
    default = users.first_default()
    give_password(default, "".join(requirepass))
    return {DEFAULT_LOGIN: tuple(map(shown, default.login_rules)),
            RIGHTS + shown(DEFAULT): tuple(map(shown, default.rights_rules))}
