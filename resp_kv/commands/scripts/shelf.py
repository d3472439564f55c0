"""The code that a node was given to keep: libraries of functions for good, scripts until the next start.

On a cluster all nodes have the same, since a client cannot know where its next command runs. What is loaded
or deleted is told to the others (member/relay.py), and a new connection tells of every library and of
the latest scripts. Of two codes of one library the later counts; one that was deleted leaves its stamp
behind, for those who were away.

A cluster client sends FUNCTION LOAD or DELETE to every master, and all but the first have heard of the change
by then. So a node remembers the changes that only other nodes have told it, and accepts each of them once.

    between nodes   "l" and a name: stamp:u64, then the code, nothing if it is deleted
                    "k": the text of a loaded script     "e": that of an EVAL
                    "s": one of unknown origin, which release 0.6.0 may pass on; it counts as loaded
                    "x": forget all scripts
"""

import logging
import re
from functools import partial
from struct import pack, unpack_from

from resp_kv.commands.scripts.cache import EVALUATED, LOADED, ScriptCache
from resp_kv.errors import CommandError
from resp_kv.messages.channels import CODE_KIND
from resp_kv.scripting.lua import share_of

log = logging.getLogger("resp_kv.scripting")

LIBRARY, NO_SCRIPTS = b"l", b"x"
SCRIPT_KEYS = {EVALUATED: b"e", LOADED: b"k"}
ORIGINS = {key: origin for origin, key in SCRIPT_KEYS.items()} | {b"s": LOADED}
DELETED_MAX = 1000
GREETING_BYTES_MAX = 4 << 20         # of the scripts that a new connection carries
STAMP_BYTES = 8
ENDED_IMPORT = "resp_kv_ended_import_"       # see cli/transfer/follow/target/marks.py


def shelf_of(node):
    if node.shelf is None:
        node.shelf = Shelf(node)
    return node.shelf


class Shelf:
    """`changes` counts those of the libraries."""

    def __init__(self, node):
        self.node, self.kept, self.changes = node, None, 0
        self.scripts = ScriptCache(node.stats, share_of(node.config.sizing.limit_bytes))
        self.unconfirmed = set()         # libraries whose last change no client has asked of this node

    @property
    def libraries(self):
        """{name: (stamp, code, or None if it is deleted)}. Raises CommandError for a damaged file."""
        if self.kept is None:
            self.kept = self.node.host.saved_functions()
        return self.kept

    def put(self, codes):
        """{name: code, or None for a library that is gone}, as a client wants it. Raises CommandError, and
        then nothing has changed."""
        before = dict(self.libraries)
        for name, code in codes.items():
            self.libraries[name] = max(self.node.now_ms, self.stamp_of(name) + 1), code
        news = list(map(self.told, codes))
        self.changes += 1
        self.node.atomicity.change_file(self.write, partial(self.go_back_to, before), self.node.host)
        self.confirm(codes)
        for key, body in news:
            self.tell(key, body)

    def go_back_to(self, libraries):
        self.kept = libraries
        self.changes += 1

    def is_unconfirmed(self, name, code):
        """Return whether another node has given a library this code, or deleted it if that is None."""
        return name in self.unconfirmed and self.libraries[name][1] == code

    def confirm(self, names):
        self.unconfirmed.difference_update(names)

    def ended_imports(self):
        """Return the marks that `import --follow` has left as deleted libraries; none for a damaged file."""
        try:
            names = [name for name in self.libraries if name.startswith(ENDED_IMPORT)]
        except CommandError:
            return []
        return [name.removeprefix(ENDED_IMPORT) for name in names]

    def stamp_of(self, name):
        return self.libraries.get(name, (0, None))[0]

    def save(self):
        self.changes += 1
        self.write()

    def write(self):
        deleted = sorted([(stamp, name) for name, (stamp, code) in self.libraries.items() if code is None])
        for _, name in deleted[:-DELETED_MAX]:
            del self.libraries[name]
            self.unconfirmed.discard(name)
        self.node.host.save_functions(self.libraries)

    # -- scripts ------------------------------------------------------------------------------

    def share(self, script):
        """Tell the other nodes of a Script that a client has given."""
        if not self.node.others.is_cluster:
            return
        if script.origin == LOADED or len(script.text) <= GREETING_BYTES_MAX:
            self.tell(SCRIPT_KEYS[script.origin], script.text)

    def latest_scripts(self):
        """Return [(key, body), ...] for a new connection. Loaded scripts get its room first."""
        chosen, room = [], GREETING_BYTES_MAX
        for script in reversed(self.scripts.in_order()):
            if len(script.text) <= room:
                room -= len(script.text)
                chosen.append((SCRIPT_KEYS[script.origin], script.text))
        return chosen[::-1]

    def fit(self, limit_bytes):
        """Keep scripts to their share of the node's memory limit; 0 is none."""
        self.scripts.resize(share_of(limit_bytes))
        if self.node.scripts is not None:
            self.node.scripts.lua.fit(limit_bytes)
            self.node.scripts.compiled.trim()

    def forget_scripts(self):
        self.scripts.clear()
        if self.node.scripts is not None:
            self.node.scripts.compiled.clear()

    # -- between nodes ------------------------------------------------------------------------

    def tell(self, key, body=b""):
        self.node.others.publish(key, body, CODE_KIND)

    def told(self, name):
        """(key, body) that tell of a library."""
        stamp, code = self.libraries[name]
        return LIBRARY + name.encode(), pack("<Q", stamp) + (code or b"")

    def everything(self):
        """[(key, body), ...] for a node that may know less."""
        scripts = self.latest_scripts()
        try:
            return [*map(self.told, self.libraries), *scripts]
        except CommandError as error:
            log.warning("other nodes are not told of this one's libraries: %s", error.text)
            return scripts

    def heard(self, key, body):
        """What another node tells. Raises ValueError."""
        if key in ORIGINS:
            self.scripts.add(body, ORIGINS[key])
        elif key == NO_SCRIPTS:
            self.forget_scripts()
        elif re.fullmatch(rb"l\w+", key) and len(body) >= STAMP_BYTES:
            self.take(key[1:].decode(), unpack_from("<Q", body)[0], body[STAMP_BYTES:])
        else:
            raise ValueError("no code that a node tells of")

    def take(self, name, stamp, code):
        """A library of another node, b"" if it is deleted there."""
        try:
            before = self.libraries.get(name, (0, b""))[1] or b""
            if (stamp, code) > (self.stamp_of(name), before):
                if code != before:
                    self.unconfirmed.add(name)
                self.libraries[name] = stamp, code or None
                self.save()
        except CommandError as error:
            log.warning("library %s of another node is not kept: %s", name, error.text)
