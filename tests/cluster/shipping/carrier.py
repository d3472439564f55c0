"""A Carrier (cluster/shipping/ports.py) without threads and sockets, on the timers of a test's nodes."""

from cluster.errors import StoreError

SILENCE_MS = 3000


class TimedCarrier:
    """`reach(member)` gives that member's node, or None if nothing gets there now. `delay_ms()` is how long
    any one step takes. `tamper(pieces, answer)` may return others, or raise OSError. `cross(source,
    target, size)` is told of each message, and returns how much longer it takes."""

    def __init__(self, node, reach, delay_ms):
        self.node, self.reach, self.delay_ms = node, reach, delay_ms
        self.tamper = lambda pieces, answer: (pieces, answer)
        self.cross = lambda source, target, size: 0
        self.requests = []

    def run(self, job, done):
        try:
            result = job.run(), None
        except StoreError as error:
            result = None, str(error)
        job.close()
        self.node.call_later(self.delay_ms(), lambda: done(*result))

    def pull(self, member, request, write, done):
        ends = [done]

        def end(answer=None, error="has not sent its tables"):
            if ends:
                ends.pop()(answer, error)

        def serve(source):
            pieces = []
            reply = source.whole.shipping.source.serve(
                self.node.number, request, lambda table, piece: pieces.append((table, piece)))
            answer = reply.run()
            reply.close()
            way_ms = self.cross(member, self.node.number, len(answer) + sum(len(one) for _, one in pieces))
            self.node.call_later(self.delay_ms() + way_ms, lambda: arrive(pieces, answer))

        def arrive(pieces, answer):
            if not ends:
                return
            try:
                pieces, answer = self.tamper(pieces, answer)
                for table, piece in pieces:
                    write(table, piece)
            except (OSError, StoreError) as error:
                end(None, str(error))
            else:
                end(*(answer, None) if self.reach(member) is not None else ())

        self.requests.append(request)
        if (source := self.reach(member)) is not None:
            way_ms = self.cross(self.node.number, member, len(request))
            source.call_later(self.delay_ms() + way_ms, lambda: serve(source))
        self.node.call_later(self.delay_ms() if source is None else SILENCE_MS, end)
        return lambda: self.node.call_later(0, end)
