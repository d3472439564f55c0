"""All users of a node, and what a change of them means for those who are connected.

They come from the lines `user` of the configuration, or from the file that `aclfile` names. New connections
belong to the user `default`, who always exists; the directive requirepass is its password.
"""

from collections import OrderedDict, defaultdict

from resp_kv.config import user_lines
from resp_kv.errors import CommandError
from resp_kv.messages.channels import PATTERN
from resp_kv.users import files, gaps
from resp_kv.users.catalogue import Catalogue
from resp_kv.users.files import UsersError
from resp_kv.users.refusals import Refusals
from resp_kv.users.rules import RuleError, merged, shown
from resp_kv.users.user import User, digest_in, digest_of

DEFAULT = b"default"
FOREIGN_MAX = 100
REMOVALS_MAX = 10_000
TWO_PLACES = ("users are defined in the configuration (user) and in a file of their own (aclfile): decide on "
              "one of both")


class Users:
    """`commands` is the command table, `clients` {id: connection}, `read()` the text of the file that aclfile
    names; it raises UsersError, and so does this when the users cannot be as they stand there."""

    def __init__(self, config, commands, clients, read):
        self.config, self.clients, self.read = config, clients, read
        self.catalogue, self.refusals = Catalogue(commands), Refusals(config)
        self.foreign = {}               # of other nodes: text -> User
        self.removed_elsewhere = OrderedDict()     # of (name, hash of a password), the oldest first
        self.loaded_text = b""          # of the aclfile, when it was last loaded
        self.default = self.first_default()
        self.by_name = {DEFAULT: self.default}
        if not config.get("aclfile"):
            self.replace(files.from_configuration(config.users, self.new))
        elif config.users:
            raise UsersError(TWO_PLACES)
        else:
            self.load(read())

    def new(self, name):
        return User(name, self.catalogue, lambda: self.config.get("acl-pubsub-default") == "allchannels")

    def first_default(self):
        """The user `default` where no rules say anything else."""
        user = self.new(DEFAULT)
        for rule in (b"on", b"~*", b"&*", b"+@all"):
            user.apply(rule)
        give_password(user, self.config.get("requirepass"))
        return user

    def get(self, name):
        return self.by_name.get(name)

    def __iter__(self):
        """By name, as every list of them is."""
        return iter([self.by_name[name] for name in sorted(self.by_name)])

    def sent(self, text):
        """The user of another node, as `to_send` tells of it there. Raises CommandError."""
        user = self.foreign.get(text)
        if user is None:
            name, *rules = text.split(b" ")
            user = self.new(name)
            try:
                for rule in merged(rules):
                    user.apply(rule)
            except RuleError as error:
                raise CommandError("ERR the coordinator of this key cannot apply the rules for this user: "
                                   f"{error}") from None
            if len(self.foreign) >= FOREIGN_MAX:
                self.foreign.clear()
            self.foreign[text] = user
        return user

    # -- connections --------------------------------------------------------------------------

    def welcome(self, client):
        """A connection that is new, or starts anew."""
        client.user, client.authenticated = self.default, self.default.is_open

    def log_in(self, client, name, password):
        """Whether name and password were right; else nothing has changed."""
        user, digest = self.by_name.get(name), digest_of(password)
        if user is None or not user.enabled or not user.knows(digest):
            return False
        client.user, client.authenticated = user, True
        return True

    def clients_of(self, user):
        return [client for client in self.clients.values() if client.user is user]

    def disconnect(self, user, clients=None):
        for client in self.clients_of(user) if clients is None else clients:
            client.user, client.authenticated = self.default, False
            client.kill()

    def revoke_logins(self, user):
        """Disconnect who is logged in as a user. A client that has run nothing yet only has to log in."""
        for client in self.clients_of(user):
            if client.authenticated:
                client.user, client.authenticated = self.default, False
                if client.last_command:
                    client.kill()

    # -- changes ------------------------------------------------------------------------------

    def change(self, name, rules):
        """ACL SETUSER: make a user or change one. Raises UsersError; then nothing has changed."""
        user = self.by_name.get(name)
        wanted = self.new(name) if user is None else user.copy()
        try:
            rules = merged(rules)
        except RuleError as error:
            raise UsersError(str(error)) from None
        repeated = set()
        for rule in rules:
            try:
                if self.repeats_removal(wanted, rule):
                    repeated.add((name, digest_in(rule)))
                else:
                    wanted.apply(rule)
            except RuleError as error:
                raise UsersError(f"Error in ACL SETUSER modifier '{shown(rule)}': {error}") from None
        self.check_bus(self.by_name | {name: wanted})
        for removal in repeated:
            del self.removed_elsewhere[removal]
        if user is None:
            self.by_name[name] = wanted
        else:
            self.become(user, wanted)

    def repeats_removal(self, user: User, rule: bytes) -> bool:
        """Return whether a rule removes a password that another node has removed already. That is no error,
        because a program for Redis Cluster sends each change to every node. Raises RuleError."""
        if rule[:1] not in (b"<", b"!") or self.config.get("cluster-standalone"):
            return False
        digest = digest_in(rule)
        return digest not in user.passwords and (user.name, digest) in self.removed_elsewhere

    def define(self, name, rules, *, is_late=False):
        """Make a user out of these rules alone. `is_late`: they have been in force elsewhere for a while, so
        a login that they refuse does not last. Raises RuleError; then nothing has changed."""
        wanted = self.new(name)
        for rule in rules:
            wanted.apply(rule)
        user = self.by_name.setdefault(name, wanted)
        if user is not wanted:
            self.note_removals(user, wanted)
            if is_late and not wanted.accepts_all_of(user):
                self.revoke_logins(user)
            self.become(user, wanted)

    def note_removals(self, user: User, wanted: User) -> None:
        for digest in user.passwords:
            if digest not in wanted.passwords:
                self.removed_elsewhere[user.name, digest] = None
        while len(self.removed_elsewhere) > REMOVALS_MAX:
            self.removed_elsewhere.popitem(last=False)

    def become(self, user, wanted, clients=None):
        """Give a user other rules, and tell its connections. Where nobody has to log in any more, those who
        have not are in. `clients` are those connections, if the caller knows them."""
        clients = self.clients_of(user) if clients is None else clients
        self.end_listening(user, wanted, clients)
        user.take(wanted)
        for client in clients:
            if client.closed:
                continue
            client.user = user
            client.node.waiting.rights_changed(client)
            if user is self.default and user.is_open:
                client.authenticated = True

    def end_listening(self, user, wanted, clients):
        """Disconnect those who listen to what their user loses."""
        if any(selector.all_channels for selector in wanted.selectors):
            return
        kept = {pattern for selector in wanted.selectors for pattern in selector.channels}
        if all(not selector.all_channels and kept.issuperset(selector.channels)
               for selector in user.selectors):
            return
        for client in clients:
            if client.subscriptions and not hears_all(wanted, client.subscriptions.names):
                client.kill()

    def delete(self, name):
        """Whether there was one. Whoever is logged in as this user is disconnected."""
        user = self.by_name.pop(name, None)
        if user is not None:
            self.disconnect(user)
        return user is not None

    def set_password(self, digest):
        """CONFIG SET requirepass. Raises ValueError; then nothing has changed."""
        wanted = self.default.copy()
        give_password(wanted, digest)
        try:
            self.check_bus(self.by_name | {DEFAULT: wanted})
        except UsersError as error:
            raise ValueError(error) from None
        self.become(self.default, wanted)

    def check_bus(self, wanted):
        """Raise UsersError if {name: User} would bring the first login to a node that has no secret."""
        if gaps.has_open_bus(self.config) and gaps.needs_login(wanted) and not gaps.needs_login(self.by_name):
            raise UsersError(gaps.OPEN_BUS)

    # -- files --------------------------------------------------------------------------------

    def load(self, text):
        """ACL LOAD: the users of the file's text, and no others. Whoever is logged in as another is
        disconnected. Raises UsersError; then nothing has changed."""
        self.replace(files.from_file(text, self.config.get("aclfile"), self.new))
        self.loaded_text = text

    def check_loadable(self, text):
        """Raise UsersError if ACL LOAD of this text would open a way around a password."""
        path = self.config.get("aclfile")
        users = {DEFAULT: self.first_default()} | files.from_file(text, path, self.new)
        if gap := gaps.overridden_password(self.config, users[DEFAULT], path):
            raise UsersError(gap)
        self.check_bus(users)

    def replace(self, users):
        users = {DEFAULT: self.first_default()} | users
        connected = defaultdict(list)
        for client in self.clients.values():
            connected[client.user].append(client)
        for name in self.by_name.keys() - users.keys():
            user = self.by_name.pop(name)
            self.disconnect(user, connected[user])
            connected[self.default] += [client for client in connected[user] if not client.closed]
        for name, wanted in users.items():
            user = self.by_name.setdefault(name, wanted)
            if user is not wanted:
                self.become(user, wanted, connected[user])

    @property
    def lines(self):
        """As ACL LIST has them, and the file."""
        return [files.line_of(user) for user in self]

    @property
    def as_file(self):
        """What ACL SAVE writes."""
        return b"".join([line + b"\n" for line in self.lines])

    @property
    def for_configuration(self):
        """The lines `user` that CONFIG REWRITE writes. None are needed for what requirepass says alone."""
        if self.config.get("aclfile") or self.lines == [files.line_of(self.first_default())]:
            return []
        return files.in_configuration(self)

    @property
    def password_for_configuration(self):
        """The hash that CONFIG REWRITE writes as requirepass, unless its line for `default` contradicts."""
        digest = self.config.get("requirepass")
        return digest if self.config.get("aclfile") or gaps.agrees(self.default, digest) else ""

    def check_rewritable(self):
        """Raise CommandError if a user of an included file has changed: the next start would undo that."""
        for setting in user_lines.included(self.config.users, self.config.path):
            [(name, defined)] = files.from_configuration([setting], self.new).items()
            if name not in self.by_name or bytes(self.by_name[name]) != bytes(defined):
                raise CommandError(f"ERR Rewriting config file: user '{shown(name)}' has changed, and is "
                                   f"defined in {setting.where}. Change it there and restart")


def give_password(user, digest):
    """`digest` is the SHA-256 of the one password, empty for none."""
    user.apply(b"resetpass" if digest else b"nopass")
    if digest:
        user.apply(b"#" + digest.encode())


def hears_all(user, names):
    """Whether it may listen to all that somebody listens to: {kind: names}."""
    return all(any(selector.hears(name, kind == PATTERN) for selector in user.selectors)
               for kind, some in names.items() for name in some)
