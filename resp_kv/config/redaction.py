"""Commands as they may be shown to many eyes: passwords and their users are left out.

It does not matter whether the server takes the command: a refused `ACL SETUSER bob >word` holds a
password as well, and so does a word behind a directive that was put into the wrong place.
"""

from resp_kv.config import secrets

REDACTED = secrets.REDACTED.encode()
SECRET_DIRECTIVES = frozenset(map(str.encode, secrets.SECRET))
ALL_SECRET = (b"AUTH", b"AUTH2")


def redacted(args):
    """The words of a command, with Redis's mark in the place of what is secret."""
    secret = set(secret_positions(args))
    if not secret:
        return args
    return [REDACTED if at in secret else word for at, word in enumerate(args)]


def secret_positions(args):
    name = args[0].upper()
    subcommand = args[1].upper() if len(args) > 1 else b""
    if name in ALL_SECRET:
        return range(1, len(args))
    if name == b"ACL" and subcommand in (b"SETUSER", b"DRYRUN"):
        return range(2, len(args))
    if name == b"HELLO":
        return behind_auth(args, 2, 2)          # AUTH user password, SETNAME name
    if name == b"MIGRATE":
        return behind_auth(args, 6, 1)          # AUTH password, AUTH2 user password, KEYS ...
    if name == b"CONFIG" and subcommand == b"SET":
        return [at + 1 for at in range(2, len(args)) if args[at].lower() in SECRET_DIRECTIVES]
    return ()


def behind_auth(args, at, words):
    """Options from `at` on; AUTH has so many words behind it, AUTH2 always two."""
    while at < len(args):
        option = args[at].upper()
        if option in ALL_SECRET:
            count = 2 if option == b"AUTH2" else words
            yield from range(at + 1, at + 1 + count)
            at += count
        elif option == b"SETNAME":
            at += 1
        elif option == b"KEYS":
            return
        at += 1
