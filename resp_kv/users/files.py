"""Users as lines of text, in the configuration and in the file that `aclfile` names.

    line = "user" name *rule  |  "#" comment

Files are read as a whole: one mistake, and nothing of them counts.
"""

from resp_kv.users.rules import UNKNOWN, RuleError, has_blanks, in_file, merged, shown

NOTHING_CHANGED = "WARNING: ACL errors detected, no change to the previously active ACL rules was performed"


class UsersError(Exception):
    """Why users cannot be as somebody wants them, in Redis's words."""


def line_of(user):
    return b"user %b %b" % (user.name, bytes(user))


def in_configuration(users):
    """The lines of a configuration file, without the word `user`. There quotes have a meaning."""
    return [shown(in_file(line_of(user).removeprefix(b"user "))) for user in users]


def from_configuration(settings, new):
    """{name: User} of `resp_kv.config.loader.Setting`s. `new(name)` makes a User. Raises UsersError,
    with a line for each wrong one."""
    users, problems = {}, []
    for setting in settings:
        name, *rules = words_of(setting)
        problem = name_problem(name, users)
        if problem is None:
            users[name] = new(name)
            problem = next(apply_all(users[name], rules), None)
        if problem is not None:
            problems.append(f"{setting.where}: Error in user declaration '{shown(name)}': {problem}")
    if problems:
        raise UsersError("\n".join(problems))
    return users


def words_of(setting):
    """Name and rules. (On the command line they may come as one word.)"""
    words = setting.words if len(setting.words) != 1 else setting.words[0].split()
    return [word.encode("utf-8", "surrogateescape") for word in words] or [b""]


def name_problem(name, users):
    if has_blanks(name) or not name:
        return "the name of a user has no blanks and at least one character"
    return "Duplicate user found. A user can only be defined once in config files" if name in users else None


def from_file(text, path, new):
    """{name: User} of a whole file. Raises UsersError with all that is wrong in it."""
    users, problems = {}, []
    for number, words in lines_in(text):
        if words[0] != b"user" or len(words) < 2:
            problems.append(f"{path}:{number} should start with user keyword followed by the username. ")
        elif has_blanks(words[1]):
            problems.append(f"'{path}:{number}: username '{shown(words[1])}' contains invalid characters. ")
        elif words[1] in users:
            problems.append(f"WARNING: Duplicate user '{shown(words[1])}' found on line {number}. ")
        else:
            users[words[1]] = new(words[1])
            rules = [word.strip(b"\t\r\n") for word in words[2:]]
            problems += [f"{path}:{number}: {problem}. " for problem in apply_all(users[words[1]], rules)]
    if problems:
        raise UsersError("".join(problems) + NOTHING_CHANGED)
    return users


def lines_in(text: bytes) -> list[tuple[int, list[bytes]]]:
    """Return the number and the words of each line of a file that is neither blank nor a comment."""
    lines = [line.strip(b" \t\r\n") for line in text.split(b"\n")]
    return [(number, line.split(b" ")) for number, line in enumerate(lines, 1) if line[:1] not in (b"", b"#")]


def apply_all(user, rules):
    """What is wrong with them. Only what names a command is quoted: anything else could be a password."""
    try:
        rules = merged(rules)
    except RuleError:
        yield "Unmatched parenthesis in selector definition"
        return
    silent = False
    for rule in rules:
        try:
            user.apply(rule)
        except RuleError as error:
            if str(error) == UNKNOWN:
                yield f"Error in applying operation '{shown(rule)}': {error}"
            elif not silent:
                silent = True
                yield str(error)
