"""One set of rules about commands, keys and channels. Every user has one, and may have more in parentheses.

The rules for commands are kept as they were given, because their order matters, without those that a later
one makes idle: `+config|get +config` is `+config`.
"""

from resp_kv.config.words import UnbalancedQuotes, split_words
from resp_kv.users.catalogue import numbers_of
from resp_kv.users.rights import READ, WRITE, Rights
from resp_kv.users.rules import SYNTAX, RuleError, has_blanks, shown

ALIASES = {b"allkeys": b"~*", b"allchannels": b"&*", b"allcommands": b"+@all", b"nocommands": b"-@all"}
GRANTS = {b"": READ | WRITE, b"%r": READ, b"%w": WRITE, b"%rw": READ | WRITE, b"%wr": READ | WRITE}
LETTERS = {READ: b"%R", WRITE: b"%W"}
IDLE = ("Adding a pattern after the * pattern (or the '{0}' flag) is not valid and does not have any effect. "
        "Try '{1}' to start with an empty list of {2}")
IDLE_KEY = IDLE.format("allkeys", "resetkeys", "patterns")
IDLE_CHANNEL = IDLE.format("allchannels", "resetchannels", "channels")
NO_ARGUMENT = "Allowing first-arg of a subcommand is not supported"
NO_DATABASES = "Users cannot be limited to some databases; key patterns apply to all of them"


class Selector(Rights):
    """`future`: whether commands that a later version brings are allowed. `first_words`: what may stand
    behind commands that are not allowed otherwise, as in `+select|0`, by the number of the command.

    Adding a rule looks at no other: `rules` is {name: + or -} in their order, `rules_below` has the names
    with a bar by their command, `key_places` the place of each pattern in `keys`."""

    def __init__(self, catalogue, all_channels):
        super().__init__(bytearray(catalogue.size), all_channels)
        self.catalogue = catalogue
        self.future, self.rules, self.first_words = False, {}, {}
        self.rules_below, self.key_places, self.channel_set = {}, {}, set()

    def copy(self):
        same = Selector(self.catalogue, self.all_channels)
        same.commands, same.all_keys = bytearray(self.commands), self.all_keys
        same.keys, same.channels = list(self.keys), list(self.channels)
        same.future, same.rules = self.future, dict(self.rules)
        same.key_places, same.channel_set = dict(self.key_places), set(self.channel_set)
        same.rules_below = {command: set(names) for command, names in self.rules_below.items()}
        same.first_words = {number: set(words) for number, words in self.first_words.items()}
        return same

    @property
    def allows_all(self):
        return self.all_keys and self.all_channels and 0 not in self.commands

    @property
    def reads_all(self):
        """Whether any key may be read, whatever its name."""
        place = self.key_places.get(b"*")
        return self.all_keys or (place is not None and bool(self.keys[place][1] & READ))

    def allows_first_word(self, number, words):
        return len(words) > 1 and words[1].lower() in self.first_words.get(number, ())

    # -- rules --------------------------------------------------------------------------------

    def apply(self, rule):
        """Raises RuleError; then nothing has changed."""
        lower = rule.lower()
        lower = ALIASES.get(lower, lower)
        if lower in (b"+@all", b"-@all"):
            self.future, self.rules, self.first_words = lower[:1] == b"+", {}, {}
            self.rules_below = {}
            self.commands = bytearray([self.future]) * self.catalogue.size
        elif lower in (b"~*", b"resetkeys"):
            self.all_keys, self.keys, self.key_places = lower == b"~*", [], {}
        elif lower in (b"&*", b"resetchannels"):
            self.all_channels, self.channels, self.channel_set = lower == b"&*", [], set()
        elif lower[:1] in (b"+", b"-"):
            self.choose(lower[:1], lower[1:])
        elif lower[:1] in (b"~", b"%"):
            self.add_key(rule)
        elif lower[:1] == b"&":
            self.add_channel(rule[1:])
        elif lower == b"resetdbs" or lower.startswith(b"db="):
            raise RuleError(NO_DATABASES)
        elif lower != b"alldbs":           # Valkey 9.1 writes it for every user without such a limit
            raise RuleError(SYNTAX)

    def choose(self, sign, name):
        """Allow (+) or forbid (-) a command, or all of a category."""
        if self.catalogue.lacks(name):
            numbers = ()
        elif name.startswith(b"@"):
            numbers = self.catalogue.in_category(name[1:])
        elif sign == b"+" and b"|" in name:
            numbers = numbers_of(self.with_first_word(name))
        else:
            numbers = numbers_of([self.catalogue.find(name)])
        commands, is_allowed = self.commands, sign == b"+"
        for number in numbers:
            commands[number] = is_allowed
        for number in self.first_words.keys() & numbers if self.first_words else ():
            del self.first_words[number]
        self.note_rule(sign, name)

    def note_rule(self, sign, name):
        """Put a rule last, and drop those that it makes idle."""
        for idle in (name, *self.rules_below.pop(name, ())):
            self.rules.pop(idle, None)
        self.rules[name] = sign
        command, bar, _ = name.partition(b"|")
        if bar:
            self.rules_below.setdefault(command, set()).add(name)

    def with_first_word(self, name):
        """The row of `config|get`; none for `select|0`, which is noted here."""
        command, _, word = name.rpartition(b"|")
        row = self.catalogue.find(command)
        if row.parent:
            raise RuleError(NO_ARGUMENT)
        if not word:
            raise RuleError(SYNTAX)
        if row.subcommands:
            return [self.catalogue.find(name)]
        self.first_words.setdefault(row.number, set()).add(word)
        return []

    def add_key(self, rule):
        if self.all_keys:
            raise RuleError(IDLE_KEY)
        letters, _, pattern = rule.partition(b"~")
        granted = GRANTS.get(letters.lower())
        if granted is None or has_blanks(pattern):
            raise RuleError(SYNTAX)
        place = self.key_places.setdefault(pattern, len(self.keys))
        if place == len(self.keys):
            self.keys.append((pattern, granted))
        else:
            self.keys[place] = (pattern, self.keys[place][1] | granted)

    def add_channel(self, pattern):
        if self.all_channels:
            raise RuleError(IDLE_CHANNEL)
        if has_blanks(pattern):
            raise RuleError(SYNTAX)
        if pattern not in self.channel_set:
            self.channel_set.add(pattern)
            self.channels.append(pattern)

    # -- the same as text ---------------------------------------------------------------------

    @property
    def command_words(self):
        return [b"+@all" if self.future else b"-@all", *[sign + name for name, sign in self.rules.items()]]

    @property
    def command_rules(self):
        return b" ".join(self.command_words)

    @property
    def key_rules(self):
        return b"~*" if self.all_keys else b" ".join([key_rule(*key) for key in self.keys])

    @property
    def channel_rules(self):
        return b"&*" if self.all_channels else b" ".join([b"&" + one for one in self.channels])

    @property
    def words(self):
        """Rules that make this selector out of a new one."""
        reset = [] if self.all_channels else [b"resetchannels"]
        return [*self.key_rules.split(), *reset, *self.channel_rules.split(), *self.command_words]

    def __bytes__(self):
        return b" ".join(self.words)


def key_rule(pattern, granted):
    """(`~*` would mean that nothing may follow it.)"""
    letters = LETTERS.get(granted, b"%RW" if pattern == b"*" else b"")
    return letters + b"~" + pattern


def within_parentheses(catalogue, all_channels, rule):
    """The Selector of `(rules)`. Raises RuleError."""
    selector = Selector(catalogue, all_channels)
    try:
        words = split_words(shown(rule[1:-1]))
    except UnbalancedQuotes:
        raise RuleError(SYNTAX) from None
    for word in words:
        selector.apply(word.encode("utf-8", "surrogateescape"))
    return selector
