"""The answering side of anti-entropy: one question at a time, nothing kept in between.

What a question changes here: a higher line is followed, records of PUSH are stored, MARK is written
down.
"""

from cluster.bus.wire import frame_of
from cluster.errors import StoreError
from cluster.repair.fetch import error_of, has_lost, records_since
from cluster.repair.format import (
    ALL,
    ANSWER,
    COMPLETE,
    DIFFERENT,
    DONE,
    EQUAL,
    EXCHANGE,
    FETCH,
    FULL,
    HELD,
    KNOWN,
    KNOWS,
    LEAVES,
    LINES,
    MARK,
    MENDING,
    OTHER_EPOCH,
    PARTING,
    PUSH,
    REFILLING,
    REFUSED,
    ROOT,
    SOME,
    STOPPED,
    SWEPT,
    Message,
    decode_exchange,
    decode_fetch,
    decode_known,
    decode_mark,
    decode_message,
    decode_root,
    decode_slots,
    encode_lines,
    encode_records,
    encode_stopped,
    encode_sweeps,
)
from cluster.repair.merkle import Gather

PARCEL_BYTES = 64 << 10
SOURCE_SHARE = 1 / 8       # of a parcel's cost beside clients: a thread packs it, and a copy is missing
FOUND_MAX = 1 << 16        # records that are looked at for one question
IS_REFILLED = "is being refilled"
NO_MEMBER = "does not know this node as a member"


class Answers:
    def __init__(self, repairer):
        self.repairer = repairer
        self.steps = {ROOT: self.root, LEAVES: self.leaves, EXCHANGE: self.exchange,
                      PUSH: self.push, MARK: self.mark, FETCH: self.fetch}

    def receive(self, member, link, token, message):
        """Answer, now or later; a question that cannot be answered is refused with a sentence."""
        part = self.repairer.parts.get(message.partition)
        question = Question(self.repairer, link, token, part, message)
        try:
            self.repairer.check_time(message)
            self.take(question, member)
        except (StoreError, ValueError) as error:
            question.refuse(str(error))

    def decline(self, link: object, token: int, body: bytes) -> None:
        """Refuse a node that is not known as a member, or it would wait for a minute. Raises BadRepair."""
        message = decode_message(body)
        refusal = Message(message.step, REFUSED, message.partition, 0, 0, 0, 0, NO_MEMBER.encode())
        self.repairer.reply(link, frame_of(ANSWER, body=refusal.encode(), request=token))

    def take(self, question, member):
        message = question.message
        if message.step == KNOWN:
            self.known(question, member)
            return
        if message.step == LINES:
            self.lines(question)
            return
        part, step = question.part, self.steps.get(message.step)
        if not self.repairer.compare_epochs(member, message):
            question.refuse(OTHER_EPOCH)
        elif part is None or not (
                member in part.others or message.status == PARTING or message.step == FETCH):
            question.refuse("does not hold this partition as it should")
        elif step is None:
            question.refuse("does not know this question")
        elif part.closed or (part.refilling and (
                message.status != REFILLING or member not in part.where.readable)):
            # It runs its own rounds; two at once would send everything twice. And what is not whole itself
            # fills no newcomer.
            question.refuse(IS_REFILLED)
        elif message.status == REFILLING and self.repairer.saved_epoch < part.where.since:
            # After a crash it would take writes again that the newcomer is not told of.
            question.refuse("has not written the topology to its disk yet")
        else:
            step(question)

    def known(self, question, member):
        """Of two nodes that have to replace their stores, the one with the lower number goes first."""
        withheld = COMPLETE * (member > self.repairer.coordinator.roster.me
                               and self.repairer.has_lost_own_records())
        answer = bytearray()
        for partition, since in decode_known(question.content):
            bits = self.repairer.knows(partition, since) & ~withheld
            is_mending = bits & KNOWS and not bits & COMPLETE and self.repairer.has_copied(partition) and (
                not self.repairer.has_lost_own_records())
            answer.append(bits | MENDING if is_mending else bits)
        question.answer(DONE, bytes(answer))

    def lines(self, question: "Question") -> None:
        """Leave out the proofs that lie in the future. The asker has given up its own at its start, and would
        take itself for an old backup."""
        question.answer(DONE, encode_lines([
            (part.partition, part.where.since, part.line_hlc) for part in self.repairer.parts.values()
            if part.line_hlc and not self.repairer.is_ahead(part.verified_hlc)]))

    # -- comparing ----------------------------------------------------------------------------

    def root(self, question):
        root, sweeps = decode_root(question.content)
        if self.repairer.meet_sweeps(sweeps):
            question.answer(SWEPT, encode_sweeps(self.repairer.replica.sweeps()))
            return
        self.repairer.meet_line(question.part, question.message.line_hlc)
        question.part.refresh(lambda error: self.root_is_new(question, root, error),
                              hurries=question.message.status == REFILLING)

    def root_is_new(self, question, root, error):
        tree = question.part.tree
        if error is not None:
            question.refuse(error)
        elif tree.root == root:
            question.answer(EQUAL)
        else:
            question.answer(DIFFERENT, tree.slot_texts())

    def leaves(self, question):
        tree = question.part.tree
        question.answer(DONE, tree.leaf_texts(decode_slots(question.content, tree.slots)))

    # -- records ------------------------------------------------------------------------------

    def exchange(self, question):
        full, ranges, digests, since_hlc = decode_exchange(question.content, question.part.bounds)
        is_offered = question.message.status == PARTING       # who leaves needs nothing
        gather = Gather(ranges, question.part.line_hlc, known=digests, holds_back=not full,
                        parcel_bytes_max=0 if is_offered else PARCEL_BYTES, digests_max=FOUND_MAX,
                        since_hlc=since_hlc, young_hlc=self.repairer.settled_hlc())
        self.repairer.env.walk(gather, lambda _: self.gathered(question, gather))

    def gathered(self, question, gather):
        if gather.error is not None:
            question.refuse(str(gather.error))
            return
        self.repairer.records_out += gather.packed
        if gather.stopped_at is not None:
            question.answer(STOPPED, encode_stopped(gather.stopped_at, gather.parcel))
        elif not gather.digests:
            question.answer(ALL, encode_records(b"", b""))
        else:
            question.answer(HELD if gather.held else DONE,
                            encode_records(gather.missing(), gather.parcel))

    def fetch(self, question):
        since_hlc, start, end, of_keys, known = decode_fetch(question.content, question.part.bounds)
        question.is_partial = question.message.status == REFILLING and has_lost(
            self.repairer.store, start, end)
        gather = records_since(question.part.line_hlc, since_hlc, start, end, of_keys, question.is_partial,
                               known)
        self.repairer.env.walk(gather, lambda _: self.fetched(question, gather))

    def fetched(self, question, gather):
        if (error := error_of(gather)) is not None:
            question.refuse(error)
        elif gather.stopped_at is not None:
            question.answer(STOPPED, encode_stopped(gather.stopped_at, gather.parcel))
        else:
            question.answer(DONE, gather.parcel)

    def push(self, question):
        part = question.part
        trusted = question.message.verified_hlc >= part.line_hlc
        was_whole = self.repairer.has_filled(part.partition)
        self.repairer.absorb(part, question.content, 0, trusted,
                             lambda error, taken: self.pushed(question, error, taken, was_whole))

    def pushed(self, question, error, taken, was_whole):
        """The sender buries what is reported as late. Only a whole replica knows that what it lacks was
        deleted."""
        self.repairer.records_in += taken.records
        if error is not None:
            question.refuse(error)
        else:
            status = FULL if taken.declined else SOME if taken.disbelieved else DONE
            question.answer(status, taken.late if was_whole else b"")

    # -- the end of a round -------------------------------------------------------------------

    def mark(self, question):
        part = question.part
        if part.refilling or has_lost(self.repairer.store, *part.bounds):
            question.refuse(IS_REFILLED)
            return
        verified_hlc, line_hlc = decode_mark(question.content)
        self.repairer.check_past(verified_hlc, line_hlc)
        self.repairer.verify(part, verified_hlc, line_hlc)
        question.answer(DONE)


class Question:
    """`part` is None for a partition that is not here. An answer that `is_partial` claims no proof."""

    def __init__(self, repairer, link, token, part, message):
        self.repairer, self.link, self.token = repairer, link, token
        self.part, self.message, self.content = part, message, message.content
        self.is_partial = False

    def answer(self, status, content=b""):
        frame = self.repairer.frame(ANSWER, self.message.partition, self.token, self.message.step, status,
                                    content, self.is_partial)
        if self.message.step in (FETCH, LINES):        # commands depend on it
            self.repairer.reply(self.link, frame)
        else:
            self.repairer.rate.spend(len(frame), lambda: self.repairer.reply(self.link, frame),
                                     SOURCE_SHARE if self.message.status == REFILLING else 1.0)

    def refuse(self, sentence):
        self.answer(REFUSED, sentence.encode())
