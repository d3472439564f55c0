"""Tells a file that has lost all its users from one that an operator has edited.

A volume that was not mounted, or a template without its values, leaves an empty file. As an edit, that would
delete all users on all nodes, and open `default`. So a file that once defined users or requirepass, and now
defines neither, counts as still saying what it last said. Putting it back is then no edit either, and undoes
nothing that was changed meanwhile. That also holds if a save has filled the file in between.

The fields in users.json, which 0.5.0 ignores:

    "files":   {file: values}     what each file said when this node last read or wrote it
    "emptied": {file: values}     what a file said before it was emptied, until it is put back or edited
"""

import logging
from typing import Any

from resp_kv.member.host import Sources
from resp_kv.users.origins import ACL_FILE, MAIN_FILE, ByFile, implied_default
from resp_kv.users.versions import (
    DEFAULT_LOGIN,
    LOGIN,
    REQUIREPASS,
    RIGHTS,
    Values,
    names_in,
    values_in,
)

log = logging.getLogger("resp_kv.users")


class EmptiedFiles:
    """`users` is the node's Users."""

    def __init__(self, users: Any, sources: Sources) -> None:
        self.users, self.sources = users, sources
        self.files: ByFile = {}
        self.emptied: ByFile = {}

    # -- users.json ---------------------------------------------------------------------------

    def fields(self) -> dict[str, ByFile]:
        return {"files": self.files, "emptied": self.emptied}

    def take(self, fields: Any, known: Values) -> None:
        """`known` is what all files together last said."""
        files = by_file_in(fields["files"]) if "files" in fields else self.attributed(known)
        self.files, self.emptied = files, by_file_in(fields.get("emptied", {}))

    def attributed(self, known: Values) -> ByFile:
        """Releases before 0.6.0 did not record the files, so assume those that have such lines now."""
        implied, present = implied_default(self.users, known.get(REQUIREPASS, ())), self.sources.by_file()
        is_implied = all(known.get(key) == rules for key, rules in implied.items())
        users = {key: rules for key, rules in known.items()
                 if rules and key.startswith((LOGIN, RIGHTS)) and not (is_implied and key in implied)}
        usual_file = ACL_FILE if self.users.config.get("aclfile") else MAIN_FILE
        files = {next((file for file in present if names_in(present[file])), usual_file): users}
        if known.get(REQUIREPASS):
            file = next((file for file in present if REQUIREPASS in present[file]), MAIN_FILE)
            files.setdefault(file, {})[REQUIREPASS] = known[REQUIREPASS]
        return files

    # -- reading the files --------------------------------------------------------------------

    def examine(self) -> set[str]:
        """The node has read the operator's files. Return the keys of those that were only put back."""
        before, self.files = self.files, self.sources.by_file()
        put_back: set[str] = set()
        for file, values in self.files.items():
            if values != before.get(file) and self.emptied.pop(file, None) == values:
                log.warning("%s says again what it said before it lost its users. That is no edit: the users "
                            "stay as they are", self.sources.name_of(file))
                put_back |= {*values, *before.get(file, ())}
        self.emptied |= {file: values for file, values in before.items() if file not in self.files}
        self.emptied = {file: values for file, values in self.emptied.items()
                        if file in self.files or self.kept_of(file)}
        if REQUIREPASS in put_back and DEFAULT_LOGIN not in self.defined():
            put_back.add(DEFAULT_LOGIN)
        return put_back

    def note_own_change(self) -> None:
        """A save or a load has changed what the files say. One that a save empties has lost nothing."""
        self.files = self.sources.by_file()
        self.emptied = {file: values for file, values in self.emptied.items()
                        if values != self.files.get(file)}

    def note_load(self) -> None:
        self.emptied.pop(ACL_FILE, None)

    def is_put_back(self, acl_text: bytes) -> bool:
        """Return whether this text is what the aclfile said before it was emptied. Raises UsersError."""
        return ACL_FILE in self.emptied and self.sources.by_file(acl_text)[ACL_FILE] == self.emptied[ACL_FILE]

    # -- what the empty files still count for -------------------------------------------------

    def kept(self) -> Values:
        """Return the values that count in place of those which a start would find."""
        kept = {key: rules for file in self.emptied for key, rules in self.kept_of(file).items()}
        if REQUIREPASS in kept:
            kept.setdefault(DEFAULT_LOGIN, implied_default(self.users, kept[REQUIREPASS])[DEFAULT_LOGIN])
        return kept

    def kept_of(self, file: str) -> Values:
        """What has moved to another file is not lost, and neither is a requirepass that a line overrides."""
        if file in self.files:
            return {}
        defined = self.defined()
        if DEFAULT_LOGIN in defined:
            defined.add(REQUIREPASS)
        return {key: rules for key, rules in self.emptied[file].items() if rules and key not in defined}

    def defined(self) -> set[str]:
        return {key for values in self.files.values() for key in values}

    def still_empty(self, saved: Values) -> list[str]:
        """Return the names of the files that have lost a login which is among the `saved` values."""
        return [self.sources.name_of(file) for file in self.emptied
                if any(key in saved for key in self.kept_of(file) if not key.startswith(RIGHTS))
                and not (file == ACL_FILE and self.sources.is_acl_file_filled())]


def by_file_in(fields: Any) -> ByFile:
    return {file: values_in(values) for file, values in fields.items()}
