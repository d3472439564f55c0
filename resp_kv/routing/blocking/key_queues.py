"""Who waits for keys whose commands this node runs: the clients of all nodes, in one queue for each key.

    AWAIT  Q   of a node, for one of its clients: it stands in the queue of a key, or leaves it
    CALL   S   to that node: the key has changed, its client may take what is there

Whatever this node's replica stores under such a key is noticed, whoever has written it, and the one who has
waited longest is called. It takes by a command of its own, which changes the key again, so the next one is
called while something is left. A call gives nothing: it may be lost, or reach a client that is gone, and
costs no more than time. So

    called, and found nothing           stands where it stood; called again when something newer is there
    called, and gone meanwhile          the next one is called
    called, and silent for SILENT_MS    the next one, too; and until that node speaks again one of another
                                        node beside each of its clients
    renews its place beside something   the first one is called: those in front may be gone without a word

Those who only read (XREAD) are called all at once. The consumers of each group of a stream, those who pop
from lists and those who pop from sorted sets are called by turns, each kind apart.

What one node may fill these tables with has a limit. Who finds no place is called if there is something when
it asks, and asks again and again (waiters.py).
"""

from bisect import insort
from collections import OrderedDict, deque
from contextlib import suppress
from functools import partial

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.placement.keys import is_sound
from resp_kv.routing.blocking.arguments import GROUP, TOGETHER

SILENT_MS = 200
PLACES_MAX = 100_000                 # of one node
BYTES_MAX = 16 << 20                 # of the keys that these are about
TURN_BYTES_MAX = 16
STANDS, LEAVES, SERVED = 0, 1, 2     # the status of AWAIT; SERVED: it leaves, and has taken something there


class Queue:
    """Those who wait for one key and have the same turn. A place is (member, number of the client there)."""

    __slots__ = ("key", "turn", "newest_hlc", "numbers", "new", "back", "called")

    def __init__(self, key, turn):
        self.key, self.turn = key, turn
        self.newest_hlc = 0              # how new the key was at the last call
        self.numbers = {}                # place -> in which order they came
        self.new = OrderedDict()         # places that were never called
        self.back = []                   # [(number, place), ...], ascending: called in vain, before new ones
        self.called = {}                 # places of which nothing was heard since

    def stand(self, place, number):
        if place not in self.numbers:
            self.numbers[place], self.new[place] = number, None
        elif self.called.pop(place, False) is None:
            insort(self.back, (self.numbers[place], place))

    def leave(self, place):
        """Whether it was called, and so kept others from being called."""
        was_free = self.take(place)
        del self.numbers[place]
        self.called.pop(place, None)
        return not was_free

    def take(self, place):
        """It is free no more. False: it was not."""
        if place in self.new:
            del self.new[place]
        elif place in self.numbers and place not in self.called:
            self.back.remove((self.numbers[place], place))
        else:
            return False
        return True

    def free(self):
        """Places that may be called, the one that has waited longest first."""
        yield from [place for _, place in self.back]
        yield from self.new

    def first(self, silent=()):
        """The first of them that belongs to none of these members, or None."""
        return next((place for place in self.free() if place[0] not in silent), None)


class Queues:
    """`call(member, number, key, newest_hlc)` sends CALL."""

    def __init__(self, coordinator, call):
        self.env, self.replica, self.call = coordinator.env, coordinator.replica, call
        self.keys = {}                   # stored key -> {turn: Queue}
        self.places = {}                 # member -> {(number, stored key): its Queue}
        self.bytes = {}                  # member -> of the keys of its places
        self.came = 0
        self.calls = deque()             # (when, Queue, place), to see who does not answer
        self.silent = {}                 # members that do not

    # -- places -------------------------------------------------------------------------------

    def heard(self, member, status, number, key, turn, seen_hlc):
        """AWAIT. `seen_hlc`: how new the key was when the client found nothing there. Raises BadFrame."""
        if status > SERVED or len(turn) > TURN_BYTES_MAX or not is_sound(key):
            raise BadFrame("a damaged place in a queue")
        self.silent.pop(member, None)
        if status == STANDS:
            self.stand(member, number, key, turn, seen_hlc)
        else:
            self.leave(member, number, key, status == SERVED)

    def stand(self, member, number, key, turn, seen_hlc):
        queue, place = self.queue_for(member, number, key, turn), (member, number)
        if queue is not None:
            self.came += 1
            is_renewal = place in queue.numbers and not seen_hlc
            queue.stand(place, self.came)
            if queue.turn != TOGETHER and not is_renewal and (queue.called or queue.first() != place):
                return
        self.compare(member, number, key, turn, seen_hlc)

    def queue_for(self, member, number, key, turn):
        """Where a client stands for a key, or will; None: its node has filled its share."""
        places = self.places.setdefault(member, {})
        queue = places.get((number, key))
        if queue is None:
            size = self.bytes.get(member, 0) + len(key)
            if len(places) >= PLACES_MAX or size > BYTES_MAX:
                return None
            if key not in self.keys:
                self.keys[key] = {}
                self.replica.heed(key)
            queue = self.keys[key].setdefault(turn, Queue(key, turn))
            places[number, key], self.bytes[member] = queue, size
        return queue

    def compare(self, member, number, key, turn, seen_hlc):
        """Something may have come between its look and its place here, when there was nobody to call."""
        with suppress(StoreError):
            there = self.replica.glance(key)
            if there is None:
                self.env.when_loaded(partial(self.compare, member, number, key, turn, seen_hlc))
            elif there[0] > seen_hlc and (not there[1] or turn.startswith(GROUP)):
                queue = self.places.get(member, {}).get((number, key))
                if queue is None:
                    self.call(member, number, key, there[0])
                elif queue.turn == TOGETHER:
                    self.call_one(queue, (member, number), there[0])
                else:
                    self.call_next(queue, there[0])

    def leave(self, member, number, key, served=False):
        """`served`: what it has taken there shows as a change of the key."""
        queue = self.places.get(member, {}).pop((number, key), None)
        if queue is None:
            return
        self.bytes[member] -= len(key)
        was_called = queue.leave((member, number))
        if not queue.numbers:
            del self.keys[key][queue.turn]
            if not self.keys[key]:
                del self.keys[key]
                self.replica.ignore(key)
        elif was_called and not served and queue.turn != TOGETHER:
            self.call_next(queue, queue.newest_hlc)

    def forget(self, member):
        """It is gone, or asks anew when it is there again."""
        for number, key in list(self.places.get(member, ())):
            self.leave(member, number, key)
        for table in (self.places, self.bytes, self.silent):
            table.pop(member, None)

    # -- calls --------------------------------------------------------------------------------

    def changed(self, key, newest_hlc, is_empty):
        """Something was stored under a key. Where nothing lives any more consumers have something to hear
        all the same: that their group is gone."""
        for queue in list(self.keys.get(key, {}).values()):
            if queue.turn.startswith(GROUP) if is_empty else queue.turn == TOGETHER:
                for place in list(queue.free()):
                    self.call_one(queue, place, newest_hlc)
            elif not is_empty:
                self.call_next(queue, newest_hlc)

    def call_next(self, queue, newest_hlc):
        """The one who has waited longest; if its node is silent, also the first one of another node."""
        for silent in (), self.silent:
            place = queue.first(silent)
            if place is None:
                break
            self.call_one(queue, place, newest_hlc)
            if place[0] not in self.silent:
                break

    def call_one(self, queue, place, newest_hlc):
        if not queue.take(place):
            return
        queue.called[place], queue.newest_hlc = None, newest_hlc
        if queue.turn != TOGETHER:
            self.calls.append((self.env.monotonic_ms, queue, place))
        self.call(*place, queue.key, newest_hlc)

    def tick(self):
        while self.calls and self.calls[0][0] + SILENT_MS <= self.env.monotonic_ms:
            _, queue, place = self.calls.popleft()
            if place in queue.called:
                self.silent[place[0]] = None
                self.call_next(queue, queue.newest_hlc)
