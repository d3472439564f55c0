"""Which operations clients send, and what their replies mean. The soak run uses this with real nodes.

Operations are added to a `call`, which has a `bank`, `new_operation(**fields)` and `add(operation, *steps)`.
"""

from tests.resp_kv.rig import ReplyError
from tests.sim.history import NO, OK, UNKNOWN
from tests.sim.transactions.bank import ACCOUNTS, STRINGS, Step, as_mget, as_script, as_transaction
from tests.sim.transactions.checker import Anomaly, Operation

WHOLE = 1                      # the database
EXPECTED_ERRORS = ("NOQUORUM ", "TIMEOUT ", "CLUSTERDOWN ", "REFILLING ")


class Workload:
    """With `sloppy` quorums, a spread database promises a serial order only for commands that decide."""

    def __init__(self, random, sloppy):
        self.random, self.sloppy = random, sloppy
        self.kinds = [self.transfer, self.transfer, self.transfer, self.audit, self.lock]
        self.merging_kinds = [self.append, self.append, self.mget, self.read]

    def orders_all(self, call):
        return not self.sloppy or call.bank.database == WHOLE

    def add_any(self, call):
        self.random.choice(self.kinds + self.merging_kinds * self.orders_all(call))(call)

    def add_quick(self, call):
        """Add what a node may put into one batch with the commands of other clients: no script."""
        if self.orders_all(call) and self.random.random() < 0.5:
            self.append(call)
            return
        operation, amount = call.new_operation(), self.random.randint(1, 9)
        accounts = self.random.sample((*STRINGS, "l"), 2)
        call.add(operation, *as_transaction([
            step(operation, account, change) for account, change in zip(accounts, (-amount, amount))
            for step in (call.bank.append, call.bank.add_to_balance)]))

    def add_atomic(self, call, operation, steps):
        if self.random.random() < 0.5:
            call.add(operation, *as_transaction(steps))
        else:
            call.add(operation, as_script(steps, self.random.choice((None, None, 1))))

    def transfer(self, call):
        operation, bank, amount = call.new_operation(), call.bank, self.random.randint(1, 9)
        source, target, other = self.random.sample(ACCOUNTS, 3)
        steps = [bank.read(operation, account) for account in (source, other) if self.random.random() < 0.3]
        for account, change in ((source, -amount), (target, amount)):
            steps.append(bank.append(operation, account, change))
            steps.append(bank.add_to_balance(operation, account, change))
        self.add_atomic(call, operation, steps)

    def audit(self, call):
        self.add_atomic(call, *audit(call, self.random.sample((*ACCOUNTS, "n"), 3)))

    def mget(self, call):
        operation, steps = audit(call, (*STRINGS, "n"))
        call.add(operation, as_mget(steps))

    def append(self, call):
        operation = call.new_operation()
        call.add(operation, call.bank.append(operation, self.random.choice(("n", "n", "s0", "l"))))

    def read(self, call):
        is_plain = call.bank.database != WHOLE and call.bank.level != "SERIAL"
        operation = call.new_operation(is_leaderless=not call.bank.has_one_order, is_plain_read=is_plain)
        call.add(operation, call.bank.read(operation, self.random.choice((*ACCOUNTS, "n"))))

    def lock(self, call):
        operation, bank, token = call.new_operation(), call.bank, call.bank.holder
        is_release = token is not None and self.random.random() < 0.6
        call.add(operation, bank.release(operation, token) if is_release else bank.acquire(operation))

    def watch(self, call):
        """Read two accounts key by key under WATCH. Return a function to be called after the replies, which
        overwrites both with what the client has computed, and returns whether it has added that."""
        bank, amount = call.bank, self.random.randint(1, 9)
        look, seen = call.new_operation(), Operation(0, 0)
        steps = [read(seen, account) for account in STRINGS for read in (bank.read, bank.read_balance)]

        def write():
            if look.result == OK:
                operation = call.new_operation(reads=seen.reads, balances=seen.balances)
                call.add(operation, *as_transaction([*bank.overwrite(operation, "s0", -amount),
                                                     *bank.overwrite(operation, "s1", amount)]))
            return look.result == OK

        call.add(look, Step(("WATCH", *map(bank.key, STRINGS))), *steps)
        return write


def audit(call, accounts=(*ACCOUNTS, "n")):
    """Return an operation that reads accounts with their balances, and its steps."""
    operation, bank = call.new_operation(), call.bank
    return operation, [*[bank.read(operation, account) for account in accounts],
                       *[bank.read_balance(operation, account) for account in accounts if account != "n"]]


def describe(steps):
    """Return the commands without the source of scripts."""
    return "; ".join(" ".join(word[-40:] for word in map(str, step.words) if "\n" not in word)
                     for step in steps)


def finish(operation, steps, replies, now_us, expected=EXPECTED_ERRORS):
    """Note the replies to the steps of an operation, and return the first error or None. Raises Anomaly."""
    error = next((str(reply) for reply in replies if isinstance(reply, ReplyError)), None)
    operation.end_us = now_us
    operation.text += f" -> {error or repr(replies[-1])[-200:]}"
    if has_nested_error(replies[-1]) or (error and not error.startswith(expected)):
        raise Anomaly("a client got an unexpected error", operation)
    if error:
        is_refused = error.endswith("nothing was done") or error.startswith("CLUSTERDOWN ")
        operation.result = NO if is_refused else UNKNOWN
        operation.is_cut_off = not is_refused and not error.endswith("broke while it ran the command")
    elif steps[-1].words == ("EXEC",) and replies[-1] is None:
        operation.result = NO
    else:
        operation.result = OK
        for step, reply in zip(steps, replies, strict=True):
            step.note(reply)
    return error


def has_nested_error(reply):
    return isinstance(reply, list) and any(
        isinstance(one, ReplyError) or has_nested_error(one) for one in reply)
