"""Banks whose keys have no hash tag, so that each transfer is a transaction across slots.

The checker is that of all banks. It finds each acknowledged transfer once in both journals, any other in both
or in neither, and each balance equal to the sum of its journal.
"""

from tests.sim.transactions.bank import STRINGS, Bank, as_mget, as_transaction
from tests.sim.transactions.workload import Workload, audit
from tests.soak.banks import Banks


class AcrossWorkload(Workload):
    """Scripts cannot span slots. So the hash, which only they write, stays a missing key."""

    def add_atomic(self, call, operation, steps):
        call.add(operation, *as_transaction(steps))

    def transfer(self, call):
        operation, bank, amount = call.new_operation(), call.bank, self.random.randint(1, 9)
        source, target, other = self.random.sample((*STRINGS, "l"), 3)
        steps = [bank.read(operation, name) for name in (source, other, "h") if self.random.random() < 0.3]
        for account, change in ((source, -amount), (target, amount)):
            steps.append(bank.append(operation, account, change))
            steps.append(bank.add_to_balance(operation, account, change))
        self.add_atomic(call, operation, steps)

    def mget(self, call):
        operation, steps = audit(call, (*STRINGS, "n"))
        self.add_atomic(call, operation, [as_mget(steps)])


class AcrossBanks(Banks):
    workload_class = AcrossWorkload

    def new_bank(self, number):
        bank = Bank(f"across{number}", 0, "default")
        bank.prefix = f"across{number}:"
        return bank

    def summary(self):
        return f"across slots: {super().summary()}"
