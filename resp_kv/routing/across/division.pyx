"""The commands of transactions by key, and their replies put together again.

Each command becomes one *piece* for each of its keys, so `MSET a 1 b 2` is `MSET a 1` and `MSET b 2`. No
piece sees another key, so only the order within each key matters. Several transactions in a row are a
transaction, too, and that is how a node joins them.
"""

cimport cython
from cluster.bus.roster cimport Roster
from cluster.placement.keys cimport stored_key
from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport SCATTER, SCRIPT, Command
from resp_kv.resp.encoding cimport behind_reply, encoded_reply, write_command
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.across.parts cimport HELD, Part, Share, new_part, new_share
from resp_kv.routing.execute.job cimport Job, database_after, may_have_effects

from cluster.errors import StoreError
from resp_kv.commands.scattering import check_before_scattering
from resp_kv.errors import CommandError
from resp_kv.routing.across_slots import GETTING, SETTING
from resp_kv.routing.execute.watching import dot_words

cdef bytes ONE_ELEMENT = b"*1\r\n"


@cython.final
@cython.no_gc
@cython.freelist(512)
cdef class Piece:
    cdef bytes key                         # stored, or b""
    cdef bytes text
    cdef int db
    cdef bint has_effects


@cython.final
cdef class Divided:
    """The transaction of a Job. `named` has the stored keys of each of its commands."""

    cdef readonly list named
    cdef list pieces
    cdef list forms                        # for each command: None, (row, its pieces), or its ready reply
    cdef Job job
    cdef list unused                       # (stored key, database) of commands that are refused
    cdef readonly dict keys                # all stored keys
    cdef public Py_ssize_t size            # of its commands
    cdef public bint has_effects
    cdef bint may_add                      # data, which a full disk refuses
    cdef readonly bint may_fail_in_part    # one piece of a command may fail while another one writes

    def __init__(self, Job job, list named):
        cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
        cdef int db = job.db
        cdef Command row
        cdef list args, own
        cdef Py_ssize_t at
        keyspaces = job.home.node.keyspaces
        self.job, self.named = job, named
        self.pieces, self.forms, self.unused, self.keys = [], [], [], dict.fromkeys(job.stored)
        for at, (row, args) in enumerate(job.queued):
            db, own = database_after(row, args, db, keyspaces), named[at]
            if row.route == SCATTER and len(own) > 1:
                self.forms.append(self.scatter(out, job.home, row, args, own, db))
            else:
                self.add(out, row, args, own[0] if own else b"", db)
                self.forms.append(None)

    cdef object scatter(self, ReplyBuffer out, client, Command row, list args, list own, int db):
        """Add the pieces of a command that divides by key, and return its form."""
        try:
            check_before_scattering(client, row.name, args)
        except (CommandError, StoreError) as error:
            self.unused.append((own[0], db))       # the transaction needs a partition, even so
            self.has_effects |= row.is_write       # and its connection has not waited for earlier writers
            return encoded_reply(CommandError(error.text), False)
        for key, words in zip(own, words_by_key(row, args, len(own))):
            self.add(out, row, words, key, db)
        self.may_fail_in_part |= row.name == "json.mset"
        return row, len(own)

    cdef int add(self, ReplyBuffer out, Command row, list words, bytes key, int db) except -1:
        cdef Piece piece = Piece.__new__(Piece)
        out.truncate(0)
        write_command(out, words)
        piece.key, piece.db, piece.text = key, db, out.start[:out.size]
        piece.has_effects = may_have_effects(row)
        self.has_effects |= piece.has_effects
        self.may_add = self.may_add or row.may_add or (row.is_write and row.route == SCRIPT)
        self.size += out.size
        self.pieces.append(piece)
        return 0


def of_shares(Job job, list shares, bint may_add):
    """Return the Divided of commands that are by key already. Its reply is empty. A share without commands
    only names a key."""
    cdef Divided divided = Divided.__new__(Divided)
    cdef Share share
    cdef Piece piece
    divided.job, divided.may_add = job, may_add
    divided.named, divided.pieces, divided.forms, divided.unused, divided.keys = [], [], [], [], {}
    for share in shares:
        divided.keys[share.key] = None
        divided.has_effects |= share.has_effects
        piece = Piece.__new__(Piece)
        piece.key, piece.db = share.key, share.db
        piece.text, piece.has_effects = share.commands, share.has_effects
        divided.pieces.append(piece)
    return divided


def words_by_key(Command row, list args, Py_ssize_t count):
    """Return the same command for each of its keys, of which it has so many."""
    cdef Py_ssize_t at, step = row.key_step
    return [[args[0], *args[1 + step * at:1 + step * (at + 1)], *args[1 + step * count:]]
            for at in range(count)]


cpdef bytes gathered(Command row, list replies):
    """Return the reply of a command that was divided by key."""
    cdef bytes reply
    for reply in replies:
        if reply.startswith(b"-"):
            return reply
    if row.name in SETTING:
        return replies[0]
    if row.name in GETTING:
        return b"*%d\r\n" % len(replies) + b"".join([reply[len(ONE_ELEMENT):] for reply in replies])
    return b":%d\r\n" % sum([int(reply[1:-2]) for reply in replies])


@cython.final
cdef class Joined:
    """Divided transactions as one. `parts` is {partition: the request of its steps}."""

    cdef list transactions
    cdef dict shares                       # by stored key
    cdef readonly dict parts
    cdef public uint64_t time_ms           # at least the latest at which a partition has looked at its keys
    cdef readonly Py_ssize_t reply_bytes
    cdef readonly Py_ssize_t weight        # of the parts that are held
    cdef dict positions                    # stored key -> how much of its replies has been handed out
    cdef readonly bytes partial_error      # of a write that has failed for some of its keys; see `replies`

    def __init__(self, Roster roster, list transactions):
        cdef dict later = {}               # the texts of keys that have several
        cdef Divided transaction
        cdef Piece piece
        cdef Share share
        self.transactions, self.shares, self.parts = transactions, {}, {}
        for transaction in transactions:
            for key, db in transaction.unused:
                self.share_of(roster, key, db)
            for (db, name), seen in transaction.job.watched.items():       # as they were last renewed
                key = stored_key(transaction.job.home.node.keyspaces[db].database, name)
                self.share_of(roster, key, db).watch = b" ".join(dot_words(seen))
            for piece in transaction.pieces:
                share = self.share_of(roster, piece.key, piece.db)
                share.has_effects |= piece.has_effects
                if share.commands:
                    later.setdefault(share, [share.commands]).append(piece.text)
                else:
                    share.commands = piece.text
        for share, texts in later.items():
            share.commands = b"".join(texts)
        if not any([transaction.may_add for transaction in transactions]):
            for part in self.parts.values():
                (<Part>part).only_removes = True

    cdef Share share_of(self, Roster roster, bytes key, int db):
        cdef Share share = self.shares.get(key)
        cdef Part part
        if share is not None:
            return share
        share = self.shares[key] = new_share(key, db)
        if key:
            partition = roster.plan_of(key).partition
            if (part := self.parts.get(partition)) is None:
                part = self.parts[partition] = new_part(partition, [])
            part.shares.append(share)
        return share

    def use_home(self, int home):
        """Give a partition the commands without a key."""
        if b"" in self.shares:
            (<Part>self.parts[home]).shares.append(self.shares[b""])

    def compare_reads(self):
        """Leave the keys that are only read without marks."""
        cdef Part part
        cdef Share share
        for part in self.parts.values():
            for share in part.shares:
                if share.key and not share.has_effects:
                    part.compares_reads = True

    def pin_all(self):
        for part in self.parts.values():
            (<Part>part).pins = True

    def watched_keys(self):
        """Return the requests that compare the watched keys, and run no command."""
        cdef list requests = [], shares
        cdef Part part
        cdef Share share, watched
        for part in self.parts.values():
            shares = []
            for share in part.shares:
                if share.watch:
                    watched = new_share(share.key, share.db)
                    watched.watch = share.watch
                    shares.append(watched)
            if shares:
                requests.append(new_part(part.partition, shares))
        return requests

    def expired_reads(self, uint64_t time_ms):
        """Return the requests for the compared keys whose replies do not hold at this time."""
        cdef list requests = [], shares
        cdef Part part
        cdef Share share
        for part in self.parts.values():
            shares = [share for share in part.shares
                      if share.commands and not share.has_effects and 0 < share.deadline_ms <= time_ms]
            if shares:
                requests.append(new_part(part.partition, shares))
                (<Part>requests[-1]).time_ms = time_ms
        return requests

    def take_reads(self, list requests, dict answers):
        """Keep the replies that `expired_reads` have got."""
        cdef Part request
        for request in requests:
            for share, answer in zip(request.shares, (<Part>answers[request.partition]).shares, strict=True):
                share.replies = answer.replies

    def use_time(self):
        for part in self.parts.values():
            (<Part>part).time_ms = self.time_ms

    def expired_meanwhile(self):
        """Return the partitions whose answers do not hold at `time_ms`."""
        cdef Part part
        return [part.partition for part in self.parts.values() if 0 < part.changes_ms <= self.time_ms]

    def take_looks(self, dict answers):
        """Keep what HOLD or READ has found in some partitions."""
        cdef Part answer, part
        cdef Share share
        cdef Py_ssize_t at
        for answer in answers.values():
            part = self.parts[answer.partition]
            part.since_hlc = answer.since_hlc
            self.weight += answer.weight if answer.state == HELD else 0
            self.time_ms = max(self.time_ms, answer.time_ms)
            part.changes_ms = answer.changes_ms
            for at, share in enumerate(part.shares):
                share.version = (<Share>answer.shares[at]).version
                share.deadline_ms = (<Share>answer.shares[at]).deadline_ms
                share.replies = (<Share>answer.shares[at]).replies
                self.reply_bytes += len(share.replies)

    def take_replies(self, dict answers):
        """Keep the replies of committed parts in place of the trial's. Return the partitions without."""
        cdef list lacking = []
        cdef Part answer, part
        cdef Share share
        cdef Py_ssize_t at
        for answer in answers.values():
            part = self.parts[answer.partition]
            if len(answer.shares) != len(part.shares):
                lacking.append(answer.partition)
                continue
            for at, share in enumerate(part.shares):
                share.replies = (<Share>answer.shares[at]).replies or share.replies
        return lacking

    def replies(self):
        """Return the reply of each transaction's EXEC, and note the `partial_error`, if any."""
        self.positions = {}
        return [self.reply_of(transaction) for transaction in self.transactions]

    cdef bytes reply_of(self, Divided transaction):
        cdef list replies = [self.next_reply(piece) for piece in transaction.pieces]
        cdef list elements = [b"*%d\r\n" % len(transaction.forms)]
        cdef Py_ssize_t at = 0, count
        for form in transaction.forms:
            if form is None:
                elements.append(replies[at])
                at += 1
            elif type(form) is bytes:
                elements.append(form)
            else:
                row, count = form
                elements.append(self.gather(row, replies[at:at + count]))
                at += count
        return b"".join(elements)

    cdef bytes next_reply(self, Piece piece):
        cdef bytes replies = (<Share>self.shares[piece.key]).replies
        if not replies or (<Share>self.shares[piece.key]).commands is piece.text:
            return replies
        cdef const char* start = <const char*>replies + <Py_ssize_t>self.positions.get(piece.key, 0)
        cdef const char* end = behind_reply(start, <const char*>replies + len(replies))
        if end == NULL:
            raise ValueError("a leader has answered other commands")
        self.positions[piece.key] = end - <const char*>replies
        return start[:end - start]

    cdef bytes gather(self, Command row, list replies):
        cdef bytes reply = gathered(row, replies)
        if row.is_write and reply.startswith(b"-") and not all([one.startswith(b"-") for one in replies]):
            self.partial_error = reply
        return reply
