"""The nodes of replicated.py for tests that call a protocol themselves: a message arrives as it is sent."""

from tests.resp_kv.replicated import Replicated


class Immediate(Replicated):
    is_started = False

    def __init__(self, folder, count=3, dcs=None):
        super().__init__(folder, count, dcs=dcs)
        self.is_started = True

    def send(self, source, target, link, frame):
        if not self.is_started or frame[8] not in b"BL" or (source, target) in self.cut:
            return super().send(source, target, link, frame)
        self.delivered.append((source, target, chr(frame[8])))
        self.deliver(source, target, frame)
        return True
