"""ACL: users and what they may do. The rules are those of resp_kv/users; here are the words around them."""

import secrets
from functools import partial

from resp_kv.commands.help import help_command, wrong_subcommand
from resp_kv.commands.other_nodes import catch_up_users, confirm_change
from resp_kv.commands.other_processes import changing
from resp_kv.commands.parsing import integer
from resp_kv.commands.permission import described
from resp_kv.commands.server.introspection import every_row
from resp_kv.commands.table import arg, command, container, row_of
from resp_kv.errors import CommandError
from resp_kv.resp.values import OK
from resp_kv.users.catalogue import CATEGORIES
from resp_kv.users.files import UsersError
from resp_kv.users.rules import has_blanks
from resp_kv.users.users import DEFAULT

container("acl", group="server", since="6.0.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about users and what they may do.")

open_command = partial(command, group="server", flags="noscript loading stale", since="6.0.0",
                       acl_categories=("@slow",))
admin_command = partial(command, group="server", flags="admin noscript loading stale",
                        since="6.0.0", acl_categories=("@admin", "@slow", "@dangerous"))
EVERY_NODE = ("request_policy:all_nodes", "response_policy:all_succeeded")
USERNAME = arg("username", "string")
PER_USER = "O(N). Where N is the number of configured users."
GENPASS_BITS_MAX = 4096
BAD_BITS = (
    "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
    "number up to 4096"
)
NO_FILE = (
    "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL "
    "SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in "
    "order to store users in the Redis configuration."
)
SHOWN_AT_ONCE = 10


@open_command("acl|whoami", arity=2, summary="The user of this connection.")
def whoami(client, args):
    return client.user.name


@open_command("acl|cat", arity=-2,
              complexity="O(1) since the categories and commands are a fixed set.",
              args=[arg("category", "string", flags=["optional"])],
              summary="The categories, or the commands of one.")
def cat(client, args):
    if len(args) > 3:
        raise wrong_subcommand(args)
    if len(args) == 2:
        return list(CATEGORIES)
    name = text_of(args[2]).lower()
    if name not in CATEGORIES:
        raise CommandError(f"ERR Unknown category '{text_of(args[2])[:128]}'")
    return [row.name for row in every_row(client.node.commands)
            if "@" + name in row.acl_categories]


@admin_command("acl|users", arity=2, complexity=PER_USER, summary="The names of the users.")
def users(client, args):
    return [user.name for user in client.node.users]


@admin_command("acl|list", arity=2, complexity=PER_USER, summary="The users with their rules.")
def acl_list(client, args):
    return client.node.users.lines


@admin_command("acl|getuser", arity=3, args=[USERNAME],
               complexity="O(N). Where N is the number of password, command and pattern rules "
                          "that the user has.",
               history=(("6.2.0", "`channels`"), ("7.0.0", "`selectors`; patterns as text")),
               summary="The rules of one user.")
def getuser(client, args):
    user = client.node.users.get(args[2])
    if user is None:
        return None
    first, *others = map(rules_of, user.selectors)
    return {"flags": set(user.flags), "passwords": list(user.passwords), **first, "selectors": others}


def rules_of(selector):
    return {"commands": selector.command_rules, "keys": selector.key_rules,
            "channels": selector.channel_rules}


@admin_command("acl|setuser", arity=-3, complexity="O(N). Where N is the number of rules provided.",
               tips=EVERY_NODE,
               history=(("6.2.0", "Rules for channels."),
                        ("7.0.0", "Selectors, and rights to read or write keys.")),
               args=[USERNAME, arg("rule", "string", flags=["optional", "multiple"])],
               summary="Makes a user, or changes one by further rules.")
def setuser(client, args):
    if has_blanks(args[2]):
        raise CommandError("ERR Usernames can't contain spaces or null characters")
    yield from catch_up_users(client)
    with changing(client):
        if shared := client.node.others.shared_users:
            shared.quorum.check(client)
        try:
            client.node.users.change(args[2], args[3:])
        except UsersError as error:
            raise CommandError(f"ERR {error}") from None
        client.node.missing_users.report()
        if shared:
            shared.changed([args[2]])
        client.node.others.note_users_changed()
    yield from confirm_change(client, args, shared)
    return OK


@admin_command("acl|deluser", arity=-3, complexity="O(1) amortized time considering the typical user.",
               args=[arg("username", "string", flags=["multiple"])], tips=EVERY_NODE,
               summary="Deletes users and ends their connections; how many there were.")
def deluser(client, args):
    if DEFAULT in args[2:]:
        raise CommandError("ERR The 'default' user cannot be removed")
    yield from catch_up_users(client)
    with changing(client):
        if shared := client.node.others.shared_users:
            shared.quorum.check(client, only_deletes=True)
        count = sum([client.node.users.delete(name) for name in args[2:]])
        client.node.missing_users.report()
        if shared:
            shared.deleted(args[2:])
        client.node.others.note_users_changed()
    yield from confirm_change(client, args, shared)
    return count


@open_command("acl|genpass", arity=-2, args=[arg("bits", "integer", flags=["optional"])],
              summary="Random hexadecimal digits, 256 bits unless told.")
def genpass(client, args):
    if len(args) > 3:
        raise wrong_subcommand(args)
    bits = 256 if len(args) == 2 else integer(args[2])
    if not 0 < bits <= GENPASS_BITS_MAX:
        raise CommandError(BAD_BITS)
    digits = (bits + 3) // 4
    return secrets.token_hex((digits + 1) // 2)[:digits]


@admin_command("acl|dryrun", arity=-4, since="7.0.0", complexity="O(1).",
               args=[USERNAME, arg("command", "string"),
                     arg("arg", "string", flags=["optional", "multiple"])],
               summary="Whether a user could run a command, which is not run.")
def dryrun(client, args):
    user, words = client.node.users.get(args[2]), args[3:]
    if user is None:
        raise CommandError(f"ERR User '{text_of(args[2])}' not found")
    row = row_of(words)
    if row is None:
        raise CommandError(f"ERR Command '{text_of(args[3])}' not found")
    if not row.arity_fits(len(words)):
        raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
    denial = user.denial(row, words)
    return OK if denial is None else described(user, row, denial, in_full=True)


@admin_command("acl|log", arity=-2, complexity="O(N) with N being the number of entries shown.",
               history=(("7.2.0", "`entry-id`, `timestamp-created`, `timestamp-last-updated`"),),
               args=[arg("operation", "oneof", flags=["optional"], args=[
                   arg("count", "integer"), arg("reset", "pure-token", "RESET")])],
               summary="Commands, keys, channels and passwords that were refused lately.")
def acl_log(client, args):
    if len(args) > 3:
        raise wrong_subcommand(args)
    refusals = client.node.users.refusals
    if len(args) == 3 and args[2].upper() == b"RESET":
        refusals.clear()
        return OK
    count = max(0, integer(args[2])) if len(args) == 3 else SHOWN_AT_ONCE
    return [entry_shown(entry, client.node.unix_ms) for entry in list(refusals.entries)[:count]]


def entry_shown(entry, now_ms):
    reason, context, what, username = entry.subject
    return {
        "count": entry.count, "reason": reason, "context": context, "object": what, "username": username,
        "age-seconds": (now_ms - entry.updated_ms) / 1000, "client-info": entry.client_info,
        "entry-id": entry.id, "timestamp-created": entry.created_ms,
        "timestamp-last-updated": entry.updated_ms,
    }


@admin_command("acl|load", arity=2, complexity=PER_USER,
               summary="Takes the users of the file that aclfile names, and ends connections of all others.")
def load(client, args):
    check_file(client)
    yield from catch_up_users(client)
    with changing(client):
        if shared := client.node.others.shared_users:
            shared.quorum.check(client)
        try:
            text = client.node.users.read()
            if not shared or shared.saved.admit(text):
                client.node.users.check_loadable(text)
                load_text(client.node, text)
        except UsersError as error:
            raise CommandError(f"ERR {error}") from None
    yield from confirm_change(client, args, shared, saved=True)
    return OK


def load_text(node, text):
    node.users.load(text)
    node.missing_users.report()
    if node.others.shared_users:
        node.others.shared_users.loaded()
    else:
        node.others.note_users_loaded(text)


@admin_command("acl|save", arity=2, complexity=PER_USER, tips=EVERY_NODE,
               summary="Writes the users into the file that aclfile names.")
def save(client, args):
    shared = client.node.others.shared_users
    if shared and shared.saves_changes and not client.node.config.get("aclfile"):
        with changing(client):
            shared.save_changes()
        yield from confirm_change(client, args, shared, saved=True)
        return OK
    check_file(client)
    yield from catch_up_users(client)
    with changing(client):
        client.node.host.save_users(client.node.users.as_file)
        if shared := client.node.others.shared_users:
            shared.save(users=True, requirepass=False)
        else:
            client.node.others.note_users_saved()
    yield from confirm_change(client, args, shared, saved=True)
    return OK


def check_file(client):
    if not client.node.config.get("aclfile"):
        raise CommandError(NO_FILE)


def text_of(word):
    return word.decode("utf-8", "surrogateescape")


help_command("acl", since="6.0.0", acl_categories=("@slow",))
