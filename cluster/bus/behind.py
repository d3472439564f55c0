"""What waits until this node has a newer topology document, which somebody else has shown to exist.

    a frame made under a newer plan of its partition      kept, and taken when the document is here
    a request that replicas refused as STALE              begun again under the new plan, with the same dot

Who showed it is asked for the document: at once, and again while something waits. Clients see nothing of all
that, unless their time is over first. `topology.exchange(member)` is the membership's.
"""

from cluster.timing import timers

FRAMES_MAX = 10_000
BYTES_MAX = 64 << 20


class Behind:
    def __init__(self, env):
        self.env, self.topology = env, None
        self.frames, self.bytes = [], 0
        self.requests = {}                 # (a dict keeps their order)
        self.member, self.asked_ms = -1, 0

    def keep_frame(self, member, link, text):
        """Where too many wait it is lost, as on the way."""
        if len(self.frames) < FRAMES_MAX and self.bytes + len(text) <= BYTES_MAX:
            self.frames.append((member, link, text))
            self.bytes += len(text)
        self.ask(member)

    def keep_request(self, request):
        self.requests[request] = None

    def forget(self, request):
        self.requests.pop(request, None)

    def ask(self, member):
        """This member has a newer document."""
        self.member = member
        if self.env.monotonic_ms >= self.asked_ms + self.env.timers.of(timers.ASK_DOCUMENT, member):
            self.asked_ms = self.env.monotonic_ms
            self.topology.exchange(member)

    def tick(self):
        if self.requests or self.frames:
            self.ask(self.member)

    def take(self):
        """(requests, frames) that waited, now that there is another document."""
        requests, frames = list(self.requests), self.frames
        self.requests, self.frames, self.bytes = {}, [], 0
        self.asked_ms = 0
        return requests, frames
