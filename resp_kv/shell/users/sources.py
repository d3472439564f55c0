"""The places where an operator defines users: the configuration, and the file that `aclfile` names.

Each is remembered as it was last read or written. An edit that the node has not loaded yet must not count as
known, or the next start would not recognize it.
"""

import contextlib
from typing import Any

from resp_kv.config import loader, user_lines
from resp_kv.config.choices import UserChoices
from resp_kv.config.config import Config
from resp_kv.config.contradictions import unmet_levels
from resp_kv.config.loader import ConfigurationError, Setting
from resp_kv.printable import printable
from resp_kv.shell.user_file import read_users, save_users
from resp_kv.shell.users.edit_times import EditTimes, FileTimes, file_times_in
from resp_kv.users.files import UsersError, lines_in, words_of
from resp_kv.users.levels import DIRECTIVE, Levels, level_values, levels_in
from resp_kv.users.origins import ACL_FILE, MAIN_FILE, ByFile, keys_of
from resp_kv.users.users import Users
from resp_kv.users.versions import (
    DEFAULT_LOGIN,
    LEVELS,
    LOGIN,
    REQUIREPASS,
    RIGHTS,
    Values,
    as_bytes,
    names_in,
    values_of,
)

DIRECTIVES = (REQUIREPASS, "user")


class UserSources:
    """Make it before any command has changed the users of `node`."""

    def __init__(self, node: Any) -> None:
        self.config, self.commands, self.users = node.config, node.commands, node.users
        self.digest: str = self.config.get(REQUIREPASS)
        self.password_file = self.file_of_password(self.config.access)
        self.settings: list[Setting] = self.config.users
        self.acl_text: bytes = self.users.loaded_text
        self.channels: str = self.config.get("acl-pubsub-default")
        self.levels: Levels = self.config.get(DIRECTIVE)
        self.times = EditTimes(node)

    def values(self) -> Values:
        """Return what a start with these sources would find. Raises UsersError."""
        return self.user_values(self.acl_text) | level_values(self.levels)

    def user_values(self, acl_text: bytes) -> Values:
        config = config_with(self.digest, self.settings, aclfile=self.config.get("aclfile"),
                             acl_pubsub_default=self.channels)
        return values_of(Users(config, self.commands, {}, lambda: acl_text))

    def by_file(self, acl_text: bytes | None = None) -> ByFile:
        """Return the values that each file defines, or would with this aclfile. Raises UsersError.

        An included file that has other directives is not empty while any file has users."""
        text = self.acl_text if acl_text is None else acl_text
        values = self.user_values(text)
        names = [(ACL_FILE, words[1]) for _, words in lines_in(text)]
        names += [(self.file_of(setting), words_of(setting)[0]) for setting in self.settings]
        included = set().union(*self.config.sources.values()) - {None, self.config.path}
        files: ByFile = {path: {} for path in sorted(included) if names}
        if self.password_file:
            files[self.password_file] = {REQUIREPASS: values[REQUIREPASS]}
        for file, name in names:
            files.setdefault(file, {}).update({key: values[key] for key in keys_of(name)})
        return files

    def file_of(self, setting: Setting) -> str:
        return MAIN_FILE if setting.path in (None, self.config.path) else str(setting.path)

    def file_of_password(self, settings: list[Setting]) -> str:
        """Return the file of the requirepass that counts among these settings, or "" if they have none."""
        return next((self.file_of(one) for one in reversed(settings) if one.name == REQUIREPASS), "")

    def name_of(self, file: str) -> str:
        """Return how a message names a file of `by_file`."""
        names = {ACL_FILE: self.config.path_of("aclfile") or "the former aclfile",
                 MAIN_FILE: self.config.path or "the configuration"}
        return str(printable(names.get(file, file)))

    def is_acl_file_filled(self) -> bool:
        """Return whether the aclfile has more than comments by now, loaded or not."""
        with contextlib.suppress(UsersError):
            return bool(self.config.get("aclfile") and lines_in(read_users(self.config)))
        return False

    def edited_ms(self, key: str = "") -> int:
        """Return when the sources of a key, or of all users, were last changed, in the store's time. Those
        that are no files count as changed just now."""
        return self.times.edited_ms(self.files_of(key))

    def is_edited_since_record(self, key: str) -> bool:
        """Return whether the sources of a key are known to be newer than the last `record_times`."""
        paths = self.files_of(key)
        return not paths or self.times.has_changed(paths)

    def record_times(self) -> FileTimes:
        """Return what to save with the users, for `resume_times` at the next start."""
        return self.times.record(self.all_files())

    def resume_times(self, fields: Any) -> None:
        """Raises ValueError, TypeError, AttributeError, OverflowError."""
        self.times.recorded = file_times_in(fields)

    def files_of(self, key: str) -> list[str]:
        """Return the files that can define a key, or none if the command line does."""
        if any(None in self.config.sources.get(name, ()) for name in directives_of(key)):
            return []
        if self.config.get("aclfile") and directives_of(key) == ("user",):
            return [str(self.config.path_of("aclfile"))]
        return self.all_files()

    def all_files(self) -> list[str]:
        paths = {self.config.path, self.config.path_of("aclfile")}.union(*self.config.sources.values())
        return sorted(str(path) for path in paths if path)

    def note_load(self, text: bytes) -> None:
        """ACL LOAD has read this from the file."""
        self.acl_text = text

    def note_save(self) -> None:
        """ACL SAVE has written the present users."""
        self.acl_text = self.users.as_file

    def note_rewrite(self) -> None:
        """CONFIG REWRITE has written the file. If an edit has made it unreadable, no start can use it."""
        with contextlib.suppress(UsersError):
            self.read_configuration()
            self.read_levels()

    def write(self, values: Values, *, users: bool, requirepass: bool) -> None:
        """Write what was saved of `values` to where this node keeps it. Raises CommandError, UsersError."""
        wanted, has_aclfile = users_of(values, self.commands), bool(self.config.get("aclfile"))
        if has_aclfile and users:
            save_users(self.config, wanted.as_file)
            self.acl_text = read_users(self.config)
        if self.config.path is not None and (requirepass or not has_aclfile):
            if has_aclfile:
                self.config.rewrite_access(wanted.config.get(REQUIREPASS), [])
            else:
                self.config.rewrite_access(wanted.password_for_configuration, wanted.for_configuration)
            self.read_configuration()
            self.write_levels(levels_in(values))

    def write_levels(self, levels: Levels) -> None:
        """Levels that this node's replication-factor cannot meet stay out, or its next start would fail."""
        copies = self.config.get("replication-factor")
        levels = {name: choices for name, choices in levels.items() if not unmet_levels(choices, copies)}
        if levels != self.levels:
            self.config.rewrite_one(DIRECTIVE, levels)
            self.read_levels()

    def read_configuration(self) -> None:
        """The command line and included files may override what was written. Raises UsersError."""
        try:
            found = [one for one in self.read_main_file() if one.name in DIRECTIVES]
            config = Config(found)
        except ConfigurationError as error:
            raise UsersError(str(error)) from None
        if None not in self.config.sources.get(REQUIREPASS, ()):
            self.digest = config.get(REQUIREPASS)
            self.password_file = self.file_of_password(found)
        arguments = [one for one in self.settings if one.is_argument]
        self.settings = user_lines.in_force(config.users + arguments)

    def read_levels(self) -> None:
        """Raises UsersError."""
        levels: Levels = {}
        arguments = [one for one in self.config.access if one.is_argument]
        try:
            for setting in [*self.read_main_file(), *arguments]:
                if setting.name == DIRECTIVE:
                    levels = UserChoices().parse(setting.words, levels)
        except (ConfigurationError, ValueError) as error:
            raise UsersError(str(error)) from None
        self.levels = levels

    def read_main_file(self) -> list[Setting]:
        """Return its settings, with included files as they were at the start: no save writes those, so any
        difference is an edit. Raises ConfigurationError."""
        path, found = self.config.path, []
        included = user_lines.included(self.config.access, path)
        for setting in loader.read_file(path):
            if setting.path == path:
                found.append(setting)
            else:
                found += [one for one in included if one.path == setting.path]
                included = [one for one in included if one.path != setting.path]
        return [*included, *found]


def users_of(values: Values, commands: Any) -> Any:
    """Return the Users that shared values describe. `commands` is the command table."""
    users = Users(config_with("".join(values.get(REQUIREPASS, ())), []), commands, {}, None)
    for name in names_in(values):
        if login := values.get(LOGIN + name):
            users.define(as_bytes(name), map(as_bytes, login + values.get(RIGHTS + name, ())))
    return users


def directives_of(key: str) -> tuple[str, ...]:
    """Return the directives that can define a key, or any user if the key is empty."""
    if key.startswith(LEVELS):
        return (DIRECTIVE,)
    return DIRECTIVES if key in ("", REQUIREPASS, DEFAULT_LOGIN) else ("user",)


def config_with(digest: str, users: list[Setting], **others: str) -> Any:
    texts = {REQUIREPASS: digest and "#" + digest} | others
    return Config([*[Setting(name.replace("_", "-"), (text,), name) for name, text in texts.items()], *users])
