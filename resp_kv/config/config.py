"""The configuration of a running server: typed values by directive name, and CONFIG's rules.

`read(arguments)` builds it from the command line of `resp-kv serve`; tests build `Config({...})`.
Whatever is wrong is told at once, a line each; what is only without effect stands in `notes`.
CONFIG SET is all or nothing: every value is read, then applied by whoever subscribed; when one of
them refuses (ValueError), all values go back to what they were and are applied again.

A memory directive that is `auto` reads as the number that follows from the node's limit (budgets.py). Only
files keep the word, so a rewritten file has no number that the operator did not choose.
"""

import fnmatch
import logging
import os
import re
from functools import cache

from cluster.placement.databases import COUNT as DATABASE_COUNT
from resp_kv.config import budgets, foreign, loader, paths, rewrite, sentinel_file, user_lines
from resp_kv.config.contradictions import contradictions
from resp_kv.config.directives import DIRECTIVES
from resp_kv.config.founding import PROMISING, overruled
from resp_kv.config.kinds import FilePath, Folder, OrAuto, Overruled, WithoutEffect
from resp_kv.config.loader import ArgumentError, ConfigurationError, Setting
from resp_kv.config.needs import lack_in
from resp_kv.config.secrets import shown, without_secret
from resp_kv.config.text import read_text
from resp_kv.config.words import split_words
from resp_kv.errors import CommandError

log = logging.getLogger("resp_kv.config")

ACCESS = ("requirepass", "user", "user-consistency")
TYPOGRAPHY = re.compile("[\u2018\u2019\u201c-\u201e\u00a0\u200b]")      # of text that was pasted from a page


class Config:
    """`settings` is a dict of name -> text, or a list of `resp_kv.config.loader.Setting`.

    `notes` are sentences for the log: what stands in the settings and changes nothing. `users` are the
    settings `user`, whose words mean something to resp_kv/users alone. `sources` is {directive: the
    `Setting.path` of each of its uses}. `sizing` is the node's `budgets.Sizing`. `access` are all settings of
    ACCESS as they were given, and `rewrites` counts how often the file was written.
    """

    def __init__(self, settings=(), path=None):
        self.path = path
        self._defaults = _defaults()
        self._values = dict(self._defaults)
        self._subscribers = {}
        self._of_cluster = {}        # what the topology has in place of the directives of founding.py
        self._unused = {}            # directives of Redis without a meaning here: name -> text
        if isinstance(settings, dict):
            settings = [Setting(name, (str(text),), name) for name, text in settings.items()]
        self.notes, self.users, skipped = [], [], []
        self.sources = {}
        self.access = [setting for setting in settings if setting.name in ACCESS]
        self.rewrites = 0
        self._path_settings = {}     # directive that names a path -> its last setting
        refused = self._take(settings, skipped)
        problems = [f"{setting.where}: {reason}" for setting, reason in refused]
        self._included_names = set(map(user_lines.name_of, user_lines.included(self.users, path)))
        self.users = user_lines.in_force(self.users)
        self._review_paths(problems)
        if skipped:
            self.notes.append("directives of Redis that have no meaning here were skipped: "
                              + ", ".join(dict.fromkeys(skipped)))
        if self.lacks_databases:
            self.notes.append(f"'databases {self._values['databases']}': resp-kv has at most "
                              f"{DATABASE_COUNT} databases, and SELECT refuses the others")
        whole = "cluster-whole-databases"
        if self._values["cluster-standalone"] and self._values[whole] == self._defaults[whole]:
            self._values[whole] = tuple(range(DATABASE_COUNT))
        problems += [" ".join(found) for found in contradictions(self._values)]
        problems += self.too_small(1)
        if problems:
            kind = ArgumentError if any(_is_usage(setting) for setting, _ in refused) else ConfigurationError
            raise kind("\n".join(problems))
        self._system = budgets.SystemLimit()
        self.sizing = budgets.size(self._values, self._system)

    def get(self, name):
        """The typed value: int for numbers and memory, bool, str, tuple, or as its kind says."""
        value = self._values[name]
        if name == "databases":
            return min(value, DATABASE_COUNT)
        return self.sizing.automatic.get(name) if value is None else value

    @property
    def lacks_databases(self) -> bool:
        """Whether `databases` asks for more than there can be, as many a redis.conf does without need."""
        return self._values["databases"] > DATABASE_COUNT

    def too_small(self, processes) -> list[str]:
        """Return an error for each size in which so many processes cannot run."""
        return list(budgets.too_small(self._values, processes).values())

    @property
    def evicting_databases(self) -> tuple[int, ...]:
        return self._values["eviction-databases"] if self._values["eviction-disk-bytes"] else ()

    @property
    def eviction_bytes(self) -> int:
        """The bound of this node's folder, or 0 if no database evicts. Several processes divide it."""
        return self._values["eviction-disk-bytes"] // self._system.processes if self.evicting_databases else 0

    def without_effect(self, processes=1) -> dict[str, str]:
        """Return {directive: reason} of those that differ from their default, and whose needs are not met
        (needs.py) or that the cluster overrules (founding.py). Several `processes` are a cluster."""
        values = self._values | {"cluster-enabled": self._values["cluster-enabled"] or processes > 1}
        implied = "cluster-whole-databases" if values["cluster-standalone"] else None
        stated = self.sources.keys() & self._of_cluster.keys() & PROMISING
        return {name: lack for name, row in DIRECTIVES.items()
                if (self._values[name] != self._defaults[name] or name in stated) and name != implied
                and (lack := lack_in(values, row.needs) or overruled(name, values, self._of_cluster))}

    def warnings(self, processes=1) -> list[str]:
        """Return a sentence for each reason of `without_effect`. None has a secret or a semicolon."""
        names = {}
        for name, lack in self.without_effect(processes).items():
            names.setdefault(lack, []).append(name)
        return [f"{', '.join(some)} {'has' if len(some) == 1 else 'have'} no effect, since {lack}"
                for lack, some in names.items()]

    def use_system_limit(self, system) -> None:
        """Size the node by a `budgets.SystemLimit` from now on."""
        if system != self._system:
            self._system = system
            self._apply(self._resize())

    def text(self, name) -> str:
        """As CONFIG GET shows it. Programs expect a number, so an `auto` that sets no limit is 0."""
        kind, value = DIRECTIVES[name].kind, self.get(name)
        return "0" if value is None and isinstance(kind, OrAuto) else kind.show(value)

    def path_of(self, name) -> str:
        """The file that a directive names, or "" for none. A relative path begins in `dir`, as in Redis."""
        return self._values[name] and os.path.join(self._values["dir"], self._values[name])

    def match(self, pattern) -> dict[str, str]:
        """name -> text for a name or glob, whatever its case. A plain name comes back as typed."""
        pattern = _decoded(pattern)
        folded = pattern.lower()
        if not any(sign in pattern for sign in "*?["):
            folded = foreign.RENAMED.get(folded, folded)
            return {pattern: self.text(folded)} if folded in DIRECTIVES else \
                {pattern: self._unused[folded]} if folded in self._unused else {}
        folded = folded.replace("[^", "[!")
        return {name: self.text(name) for name in DIRECTIVES if fnmatch.fnmatchcase(name, folded)} | {
            name: text for name, text in self._unused.items() if fnmatch.fnmatchcase(name, folded)}

    def set(self, changes) -> list[str]:
        """CONFIG SET of {name: text} or of pairs: all of them, or CommandError and none. Directives that a
        redis.conf may have without a meaning here are taken, and kept to be read. Returns their names."""
        pairs = changes.items() if isinstance(changes, dict) else changes
        new, unused = {}, {}
        for given, text in pairs:
            if _decoded(given).lower() in foreign.SKIPPED:
                name = _decoded(given).lower()
                unused[name] = without_secret(name, _decoded(text))
                continue
            name = self._settable(_decoded(given), new)
            new[name] = _parsed(name, _decoded(given), _decoded(text), self._values[name])
        self._change(new, unused)
        return [*new, *unused]

    def lines_of(self, name) -> list[str]:
        """Return the entire value of a directive that `set` has named, for `set_lines`. It holds secrets."""
        return DIRECTIVES[name].kind.lines(self._values[name]) if name in DIRECTIVES else [self._unused[name]]

    def set_lines(self, changes) -> None:
        """Like `set`, with {name: lines}. Nothing remains of a value that `set` changes only in parts."""
        self._change({name: _value_of(name, lines) for name, lines in changes.items() if name in DIRECTIVES},
                     {name: lines[0] for name, lines in changes.items() if name in foreign.SKIPPED})

    def _change(self, new, unused):
        for name, wrong in contradictions(self._values | new):
            if (name, wrong) not in contradictions(self._values):      # an adopted value was not checked
                raise _failed(name, f"{name} {wrong}")
        for name, error in budgets.too_small(self._values | new, self._system.processes).items():
            raise _failed(name, error)
        before, warned = {name: self._values[name] for name in new}, self.warnings()
        self._values.update(new)
        changed = [name for name in new if new[name] != before[name] or DIRECTIVES[name].kind.is_reference]
        try:
            self._apply(dict.fromkeys(changed + self._resize()))
        except CommandError:
            self._values.update(before)
            self._apply(dict.fromkeys([*before, *self._resize()]))
            raise
        self._unused.update(unused)
        self._log_warnings(warned)

    def note_cluster(self, values) -> None:
        """Take what the cluster has in place of the directives of founding.py."""
        if values != self._of_cluster:
            warned = self.warnings()
            self._of_cluster = values
            self._log_warnings(warned)

    def _log_warnings(self, warned):
        for warning in self.warnings():
            if warning not in warned:
                log.warning("%s", warning)

    def adopt(self, name, value) -> None:
        """Take a typed value that the caller puts into effect itself: no subscriber is called."""
        self._values[name] = value

    def subscribe(self, name, callback) -> None:
        """`callback(value)` runs after a change; it may refuse with ValueError(reason)."""
        self._subscribers.setdefault(name, []).append(callback)

    def lines(self, changes=None) -> list[str]:
        """As a configuration file, with other values ({name: text}) for some directives. It holds secrets."""
        values = self._values | {name: _parsed(name, name, text, self._values[name])
                                 for name, text in (changes or {}).items()}
        return [*map(str, self.users), *[
            f"{name} {line}" for name, row in DIRECTIVES.items() if values[name] != self._defaults[name]
            for line in row.kind.lines(values[name])]]

    def rewrite(self, users=(), instead=None) -> None:
        """CONFIG REWRITE; `users` are the values of the lines `user`. CommandError when there is no file or
        it cannot be written. `instead` is {name: lines} to write in place of the present values."""
        if self.path is None:
            raise CommandError("ERR The server is running without a config file")
        values = self._values | {name: _value_of(name, lines) for name, lines in (instead or {}).items()}
        directives = {
            name: (row.kind.lines(values[name]), values[name] == self._defaults[name])
            for name, row in DIRECTIVES.items()
        }
        self._write(directives | {"user": self._user_lines(users)})

    def rewrite_access(self, digest, users) -> None:
        """Rewrite only requirepass and the lines `user` in the file. Raises CommandError."""
        self._write({"requirepass": (DIRECTIVES["requirepass"].kind.lines(digest), not digest),
                     "user": self._user_lines(users)})

    def rewrite_one(self, name, value) -> None:
        """Rewrite only one directive in the file, with this typed value. Raises CommandError."""
        self._write({name: (DIRECTIVES[name].kind.lines(value), value == self._defaults[name])})

    def _user_lines(self, users):
        """The users of included files are left out, or the next start would find them twice."""
        lines = [line for line in users if split_words(line)[0] not in self._included_names]
        return lines, not lines

    def _write(self, directives):
        try:
            rewrite.replace_file(self.path, rewrite.rewritten(read_text(self.path), directives))
        except OSError as error:
            raise CommandError(f"ERR Rewriting config file: {error.strerror}") from None
        self.rewrites += 1

    def _take(self, settings, skipped):
        """Apply the settings. Return (setting, reason) for those with which the server cannot start."""
        of_sentinel = [setting for setting in settings if setting.name == sentinel_file.DIRECTIVE]
        refused = [(of_sentinel[0], sentinel_file.refusal(of_sentinel))] if of_sentinel else []
        for setting in settings:
            self.sources.setdefault(setting.name, set()).add(setting.path)
            try:
                if setting.name != sentinel_file.DIRECTIVE:
                    self._start_with(setting, skipped)
            except ValueError as error:
                refused.append((setting, str(error)))
        return refused

    def _start_with(self, setting, skipped):
        """ValueError when the server cannot start with this setting."""
        if any(map(TYPOGRAPHY.search, setting.words)):
            self.notes.append(f"{setting.where}: the value of {setting.name} has typographic quotes or an "
                              "invisible space, which count as part of it")
        if setting.name == "user":
            self.users.append(setting)
            return
        row = DIRECTIVES.get(foreign.RENAMED.get(setting.name, setting.name))
        if row is None:
            _check_foreign(setting)
            if foreign.is_bundled_module(setting):
                self.notes.append(f"{setting.where}: '{setting}' has no effect: resp-kv has no modules, so "
                                  "the commands of this one are unknown")
                return
            skipped.append(setting.name)
            self._unused[setting.name] = without_secret(setting.name, " ".join(setting.words))
            return
        try:
            self._values[row.name] = row.kind.parse(setting.words, self._values[row.name])
        except WithoutEffect as note:
            self.notes.append(f"{setting.where}: '{setting}' has no effect: {note}")
        except ValueError as error:
            raise ValueError(f"'{shown(setting)}': {error}") from None
        if isinstance(row.kind, FilePath | Folder):
            self._path_settings[row.name] = setting

    def _review_paths(self, problems):
        written = {name: setting.words[0] for name, setting in self._path_settings.items()}
        for name, sentence, is_fatal in paths.review(written, self._values["dir"]):
            setting = self._path_settings[name]
            (problems if is_fatal else self.notes).append(f"{setting.where}: '{setting}': {sentence}")

    def _settable(self, given, seen):
        name = foreign.RENAMED.get(given.lower(), given.lower())
        if name not in DIRECTIVES:
            raise CommandError(
                f"ERR Unknown option or number of arguments for CONFIG SET - '{given}'"
            )
        if not DIRECTIVES[name].mutable:
            raise _failed(given, "can't set immutable config")
        if name in seen:
            raise _failed(given, "duplicate parameter")
        return name

    def _resize(self):
        """Work out `sizing` again, and return the automatic directives whose number has changed."""
        before, self.sizing = self.sizing.automatic, budgets.size(self._values, self._system)
        return [name for name, value in self.sizing.automatic.items() if before.get(name) != value]

    def _apply(self, names):
        for name in names:
            for callback in self._subscribers.get(name, ()):
                try:
                    callback(self.get(name))
                except ValueError as error:
                    raise _failed(name, error) from None


def read(arguments: list[str]) -> Config:
    """From `[FILE] [--directive value ...]`; ConfigurationError names what is wrong and where."""
    return from_settings(*loader.load(arguments))


def from_settings(path: str | None, settings: list[Setting]) -> Config:
    config = Config(settings, path)
    if not os.path.isabs(config.get("dir")):
        raise ConfigurationError(f"cannot use {config.get('dir')} (dir): {paths.NO_WORKING_DIRECTORY}")
    return config


@cache
def _defaults():
    return {row.name: row.kind.parse_text(row.default, {}) for row in DIRECTIVES.values()}


def _parsed(name, given, text, current):
    try:
        return DIRECTIVES[name].kind.parse_text(text, current)
    except Overruled as note:
        log.warning("CONFIG SET %s %s has no effect: %s", name, text, note)
        return current
    except ValueError as error:
        raise _failed(given, error) from None


def _value_of(name, lines):
    value = {}
    try:
        for line in lines:
            value = DIRECTIVES[name].kind.parse(split_words(line), value)
    except ValueError as error:
        raise _failed(name, error) from None
    return value


def _failed(given, reason):
    return CommandError(
        f"ERR CONFIG SET failed (possibly related to argument '{given}') - {reason}"
    )


def _is_usage(setting):
    """Return whether a refused setting is a mistake of the command line. In all tools, a path that the system
    cannot use is an ordinary failure."""
    row = DIRECTIVES.get(setting.name)
    return setting.is_argument and not (row and setting.words and isinstance(row.kind, FilePath | Folder))


def _check_foreign(setting):
    """ValueError unless it is a directive of Redis that may be skipped."""
    try:
        reason = foreign.refusal(setting)
    except KeyError:
        name, *rest = loader.JOINT.split(setting.name, maxsplit=1)
        if rest:                     # it may be a password
            raise ValueError(f"put a plain space between '{name}' and its value") from None
        close = loader.nearest(name, DIRECTIVES)
        raise ValueError(f"unknown directive '{name}', did you mean '{close}'?") from None
    if reason is not None:
        raise ValueError(f"'{shown(setting)}' cannot be kept: {reason}")


def _decoded(text):
    return text.decode("utf-8", "surrogateescape") if isinstance(text, bytes) else text
