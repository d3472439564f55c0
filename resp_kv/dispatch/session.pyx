"""A client as commands, CLIENT LIST and others see it. What it sends is run in connection.pyx."""

import logging

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.pyport cimport PY_SSIZE_T_MAX
from resp_kv.commands.row cimport PLAIN_SET, SCRIPT
from resp_kv.resp.buffered cimport TINY_BUFFER_BYTES, are_buffers_full, kept_bytes_max
from resp_kv.resp.parser cimport FEW_WORDS, Arg
from resp_kv.routing.pipeline.reply_queue cimport Reply
from resp_kv.users.rights cimport WRITE, allowed

from resp_kv.resp.values import BLOCKED

log = logging.getLogger("resp_kv.driver")

cdef enum:
    UNCHECKED_BYTES = 1 << 20          # so few unsent messages can wait for the periodic check
    REPARSED_WORDS_MAX = 16 * 1024     # of a spooled command: parsing more after each read would be quadratic


cdef class Barrier(Reply):
    """Stands in a client's line of replies, and holds back those behind it until it is released."""

    cdef Session client

    cdef int write(self, ReplyBuffer out) except -1:
        return 0

    def release(self):
        cdef Session client = self.client
        self.done_with, self.client = True, None
        if not client.replies.woken:
            client.replies.woken = True
            client.traffic.woken.append(client)


cdef class Session(Call):
    def select(self, index):
        """Switch to logical database `index` (it must exist)."""
        self.keyspace = self.node.keyspaces[index]
        self.db = index

    def take_output(self):
        """All finished replies as bytes."""
        return self.out.take()

    def close_after_reply(self):
        self.closing = True

    def close_for_its_queries(self):
        """It has sent more than client-query-buffer-limit allows."""
        log.warning("client %d at %s has sent more than the node holds for it: closed (directive "
                    "client-query-buffer-limit)", self.id, self.addr)
        self.node.stats.client_query_buffer_limit_disconnections += 1
        self.closing = True

    def kill(self):
        """Close now; the connection that is just running a command: after its reply."""
        self.closing = True
        if self.node.current_client is not self:
            self.node.host.close_client(self)

    @property
    def resp(self):
        return 3 if self.out.resp3 else 2

    @resp.setter
    def resp(self, version):
        self.out.resp3 = self.reply.resp3 = version == 3
        self.listen()

    @property
    def user(self):
        """A User. To be set again when its rules have changed."""
        return self.own_user

    @user.setter
    def user(self, user):
        self.own_user, self.rights, self.restricted = user, user.selectors, user.restricted
        self.regate()
        self.node.others.renew_consistency(self)

    @property
    def authenticated(self):
        return self.parser.trusted

    @authenticated.setter
    def authenticated(self, bint trusted):
        self.parser.trusted = trusted
        self.regate()

    @property
    def transaction(self):
        return self.current_transaction

    @transaction.setter
    def transaction(self, transaction):
        self.current_transaction = transaction
        self.regate()

    @property
    def reply_mode(self):
        return self.current_reply_mode

    @reply_mode.setter
    def reply_mode(self, str mode):
        self.current_reply_mode = mode
        self.regate()

    @property
    def wants_debugger(self):
        """Whether its scripts are refused: commands/scripts/debugger.py."""
        return self in self.node.debugging_clients

    @wants_debugger.setter
    def wants_debugger(self, bint wanted):
        if wanted:
            self.node.debugging_clients.add(self)
        else:
            self.node.debugging_clients.discard(self)
        self.regate()

    cdef void regate(self) noexcept:
        cdef bint otherwise = (not self.parser.trusted or self.current_transaction is not None
                               or self.current_reply_mode != "on" or self.listening or self.tracked
                               or self.wants_debugger)
        self.gated = otherwise or self.restricted or self.on_read_port
        self.only_restricted = self.gated and not otherwise

    cdef bint may_pass(self, Command row) except -1:
        """Of a gated client: whether only its user's rules or its port are in the way, and plainly allow the
        command that was parsed last."""
        cdef Arg* words = self.parser.argv
        cdef Py_ssize_t count = self.parser.argc
        cdef int need = row.need
        if not self.only_restricted or (self.on_read_port and (row.is_write or row.route == SCRIPT)):
            return False
        if not self.restricted:
            return True
        if need < 0:                  # SET with a value, or with EX or PX and a number as well, reads nothing
            if row.plain != PLAIN_SET or not (count == 3 or (
                    count == 5 and words[3].size == 2 and words[4].size and words[4].text[0] <= c"9")):
                return False
            need = WRITE
        return allowed(self.rights, row.number, need, words, count, row.first_key, row.last_key, row.key_step)

    def would_write(self, Command row):
        return row.is_write or row.name in ("publish", "spublish", "pfcount") or (
            row.name == "exec" and self.current_transaction is not None
            and self.current_transaction.writes)

    @property
    def last_command(self):
        return self.last_row.name if self.last_row is not None else ""

    @property
    def blocked(self):
        """Whether Redis would call it blocked: it waits for keys, in WAIT, or for the end of a pause."""
        return self.waiting in (WAIT_KEYS, WAIT_PAUSE) or (
            self.waiting in (WAIT_TURN, WAIT_REPLICAS) and self.last_command in ("wait", "waitaof"))

    @property
    def is_waiting(self):
        """Whether a command of it waits for something other than its own turn, or its own reading."""
        return self.waiting not in (NOT_WAITING, WAIT_SHARE, WAIT_OUTPUT)

    @property
    def query_buffer_bytes(self):
        return self.unread.left()

    @property
    def query_buffer_capacity(self):
        return self.unread.capacity

    @property
    def output_bytes(self):
        return self.out.unsent()

    @property
    def output_capacity(self):
        return self.out.capacity

    @property
    def multi_bytes(self):
        return 0 if self.current_transaction is None else self.current_transaction.bytes

    # -- memory --------------------------------------------------------------------------------

    @property
    def argument_bytes(self):
        return self.parser.capacity * sizeof(Arg) if self.parser.capacity > FEW_WORDS else 0

    @property
    def buffer_bytes(self):
        """The memory of all its buffers, without what is spooled."""
        cdef Py_ssize_t total = self.unread.capacity + self.out.capacity + self.argument_bytes
        cdef Reply reply = self.replies.first
        while reply is not None:
            total += 0 if reply.after is None else reply.after.capacity
            reply = reply.later
        return total + (0 if self.current_transaction is None else self.current_transaction.memory_bytes)

    @property
    def holds_nothing(self):
        """Whether it adds nothing to the totals of INFO but itself."""
        return not (self.out.capacity or self.out.spooled or self.unread.left() or self.waiting or self.queued
                    or self.replies.count or self.current_transaction is not None or self.watched
                    or self.subscriptions is not None)

    cdef int begin_activity(self) except -1:
        self.is_active = True
        if not self.closed:
            self.node.client_totals.active[self] = None
        return 0

    def end_activity(self):
        """Give back all memory that it can do without. Call it between batches."""
        self.is_active = False
        self.stow(PY_SSIZE_T_MAX)
        if not self.out.unsent():
            self.soft_limit_since = None
        if not self.subscriptions:
            self.subscriptions = None
        if self.pipeline is not None:
            self.pipeline.trim()

    def spool_buffers(self):
        """Move its bytes out of memory, between batches."""
        self.stow(TINY_BUFFER_BYTES)

    cdef int stow(self, Py_ssize_t kept_max) except -1:
        """It is not being served now. Shrink its buffers, and spool those with more than `kept_max` bytes."""
        self.unread.stow(kept_max)
        if self.unread.spooled and FEW_WORDS < self.parser.capacity <= REPARSED_WORDS_MAX:
            self.parser.restart()
            self.parser.release()
        if self.current_transaction is not None:
            self.current_transaction.stow(kept_max)
        return self.stow_replies(kept_max)

    cdef int stow_replies(self, Py_ssize_t kept_max) except -1:
        if self.out.stow(kept_max):
            self.mark = MOVED_MARK
        return 0

    # -- messages, and waiting for keys --------------------------------------------------------

    def tell(self, bytes message):
        """Something that it did not ask for just now, already encoded: between two replies, never in one."""
        if self.closing:
            return
        if self.traffic.postponed is not None:
            check_unsent(self, self.traffic.postponed.add_message(self, self.tell, message))
            return
        if self.node.current_client is self:
            if self.aside is None:
                self.aside = bytearray()
            self.aside += message
            check_unsent(self, len(self.aside))
        else:
            self.out.raw(PyBytes_AS_STRING(message), PyBytes_GET_SIZE(message))
            check_unsent(self, self.out.unsent())
            if are_buffers_full():
                self.stow_replies(kept_bytes_max())
        if not self.told:
            self.note_activity()
            self.told = True
            self.traffic.told.append(self)

    def tell_behind(self, bytes message):
        """The same, but not before the replies that it is owed: they may show what was there before."""
        if self.traffic.postponed is not None and not self.closing:
            check_unsent(self, self.traffic.postponed.add_message(self, self.tell_behind, message))
        elif self.replies.count and self.node.current_client is not self and not self.closing:
            self.replies.end().raw(PyBytes_AS_STRING(message), PyBytes_GET_SIZE(message))
            check_unsent(self, self.replies.end().size)
            self.note_activity()
        else:
            self.tell(message)

    cdef int write_aside(self) except -1:
        cdef bytearray messages = self.aside
        self.aside = None
        return self.replies.end().raw(messages, len(messages))

    def hold_replies(self):
        """Return a Barrier in front of the reply to the command that is running."""
        cdef Barrier barrier = Barrier.__new__(Barrier)
        barrier.client = self
        self.replies.add(barrier)
        self.reply = self.replies.end()
        self.tell(b"")                     # so that Observers.end_batch is called
        return barrier

    def listen(self):
        """Its subscriptions have changed, or its protocol: RESP2 cannot tell messages from replies."""
        self.listening = bool(self.subscriptions) and not self.out.resp3
        self.regate()

    @property
    def source(self):
        """Whom MONITOR names."""
        return self.addr

    def on_the_spot(self, run, *arguments):
        """run(*arguments), with reads that wait for the disk themselves."""
        return self.keyspace.shared.on_the_spot(run, *arguments)

    def wait_for(self, keys, timeout_ms, otherwise, memo=None):
        """What a handler answers that has found nothing in these keys. It is run again when there may be
        something, and finds `memo` in `waits_with`. `otherwise` is the reply where nothing may wait."""
        if not self.may_wait:
            return otherwise
        self.node.waiting.add(self, keys, timeout_ms, memo)
        return BLOCKED

    @property
    def filled_key(self):
        """Of the keys that it waits for, the one that somebody has just written to."""
        return self.node.waiting.filled_key(self) if self.queued else None

    @property
    def waits_with(self):
        return self.node.waiting.memo(self) if self.queued else None


cdef int check_unsent(Session client, Py_ssize_t unsent_bytes) except -1:
    """Stop sending messages to a client that is over its hard limit, and close it. One command can cause any
    number of messages, so this cannot wait for the periodic check."""
    if unsent_bytes > UNCHECKED_BYTES:
        hard_limit = client.node.config.get("client-output-buffer-limit")["pubsub"][0]
        if 0 < hard_limit < unsent_bytes:
            log.warning("client %d at %s is too slow for its replies: closed (directive "
                        "client-output-buffer-limit)", client.id, client.addr)
            client.closing = True
            client.node.stats.client_output_buffer_limit_disconnections += 1
            client.node.host.call_later(0, client.kill)        # its channels are being walked just now
    return 0
