"""A node whose keys expire: the server's ExpiryService, with virtual timers and no thread."""

from concurrent.futures import Future

from resp_kv.shell.expiry.service import ExpiryService
from tests.sim.node import WALK_MS
from tests.sim.transactions.node import BankNode

HZ_MS = 100


class ExpiringNode(BankNode):
    def build(self):
        super().build()
        host = ServiceHost(self)
        self.expiry = ExpiryService(host, self.store.expiry, host, self.front.observers)
        self.call_later(self.random.uniform(0, HZ_MS), self.tick_expiry)

    def tick_expiry(self):
        self.expiry.tick()
        self.call_later(HZ_MS, self.tick_expiry)

    def stop(self):
        super().stop()
        self.expiry = None


class ServiceHost:
    """The event loop and the driver, as far as the service uses them."""

    def __init__(self, node):
        self.node, self.send_to_disk = node, node.load_soon
        self.begin_outside = self.finish_outside = node.nothing        # each timer runs in a turn

    def time(self):
        return self.node.loop.now_ms / 1000

    def call_later(self, delay_s, callback):
        return self.node.call_later(delay_s * 1000, callback)

    def run_in_executor(self, pool, work):
        future, result = Future(), work()
        self.node.call_later(self.node.random.uniform(0.1, WALK_MS), lambda: future.set_result(result))
        return future
