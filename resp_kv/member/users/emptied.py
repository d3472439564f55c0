"""Tells a file that has lost all its users from one that an operator has edited.

A volume that was not mounted, or a template without its values, leaves an empty file. As an edit, that would
delete all users on all nodes, and open `default`. So a file that once defined users or requirepass, and now
defines neither, counts as still saying what it last said. Putting it back is then no edit either, and undoes
nothing that was changed meanwhile. That also holds if saves have filled the file in between, however often it
was emptied again. But an old content that only deletes users from a filled file is an edit: it revives
nobody, and ignoring it would leave those users their access.

The fields in users.json:

    "files":   {file: values}       what each file said when this node last read or wrote it
    "emptied": {file: [values]}     what a file said each time before it was emptied, the latest last, until
                                    it is put back or edited
"""

import logging
from typing import Any

from resp_kv.member.host import Sources
from resp_kv.users.origins import ACL_FILE, ByFile, implied_default
from resp_kv.users.versions import DEFAULT_LOGIN, REQUIREPASS, RIGHTS, Values, values_in

log = logging.getLogger("resp_kv.users")

CONTENTS_MAX = 8                       # of one emptied file: the first, and the latest ones


class EmptiedFiles:
    """`users` is the node's Users."""

    def __init__(self, users: Any, sources: Sources) -> None:
        self.users, self.sources = users, sources
        self.files: ByFile = {}
        self.emptied: dict[str, list[Values]] = {}

    # -- users.json ---------------------------------------------------------------------------

    def fields(self) -> dict[str, Any]:
        return {"files": self.files, "emptied": self.emptied}

    def take(self, fields: Any) -> None:
        files = {file: values_in(values) for file, values in fields["files"].items()}
        emptied = {file: list(map(values_in, contents))
                   for file, contents in fields.get("emptied", {}).items() if contents}
        self.files, self.emptied = files, emptied

    # -- reading the files --------------------------------------------------------------------

    def examine(self) -> set[str]:
        """The node has read the operator's files. Return the keys of those that were only put back."""
        before, self.files = self.files, self.sources.by_file()
        put_back: set[str] = set()
        for file, values in self.files.items():
            if values == before.get(file):
                continue
            if self.is_old_content(file, values, before):
                log.warning("%s says again what it said before it lost its users. That is no edit: the users "
                            "stay as they are", self.sources.name_of(file))
                put_back |= {*values, *before.get(file, self.emptied[file][-1])}
            self.emptied.pop(file, None)
        for file, values in before.items():
            if file not in self.files:
                self.note_loss(file, values)
        self.emptied = {file: contents for file, contents in self.emptied.items()
                        if file in self.files or self.kept_of(file)}
        if REQUIREPASS in put_back and DEFAULT_LOGIN not in self.defined():
            put_back.add(DEFAULT_LOGIN)
        return put_back

    def note_loss(self, file: str, values: Values) -> None:
        contents = self.emptied.setdefault(file, [])
        contents.append(values)
        if len(contents) > CONTENTS_MAX:
            del contents[1]

    def note_own_change(self) -> None:
        """A save or a load has changed what the files say. One that a save empties has lost nothing."""
        self.files = self.sources.by_file()
        self.emptied = {file: others for file, contents in self.emptied.items()
                        if (others := [values for values in contents if values != self.files.get(file)])}

    def note_load(self) -> None:
        """ACL LOAD has applied the aclfile, which is an edit unless it says what a save has written."""
        if self.sources.by_file().get(ACL_FILE) != self.files.get(ACL_FILE):
            self.emptied.pop(ACL_FILE, None)

    def is_put_back(self, acl_text: bytes) -> bool:
        """Return whether this text is what the aclfile said before it was emptied. Raises UsersError."""
        return ACL_FILE in self.emptied and self.is_old_content(
            ACL_FILE, self.sources.by_file(acl_text)[ACL_FILE], self.files)

    def is_old_content(self, file: str, values: Values, before: ByFile) -> bool:
        return values in self.emptied.get(file, ()) and not only_deletes_users(before.get(file, {}), values)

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
        return {key: rules for key, rules in self.emptied[file][-1].items() if rules and key not in defined}

    def defined(self) -> set[str]:
        return {key for values in self.files.values() for key in values}

    def still_empty(self, saved: Values) -> list[str]:
        """Return the names of the files that have lost a login which is among the `saved` values."""
        return [self.sources.name_of(file) for file in self.emptied
                if any(key in saved for key in self.kept_of(file) if not key.startswith(RIGHTS))
                and not (file == ACL_FILE and self.sources.is_acl_file_filled())]


def only_deletes_users(before: Values, after: Values) -> bool:
    """The user `default` does not count, since it is open without its line."""
    return after.items() < before.items() and not {DEFAULT_LOGIN, REQUIREPASS} & (before.keys() - after)
