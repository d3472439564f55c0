"""Clients that use a bank's register beside its accounts: plain SETs, logged appends and reads."""

from tests.sim.failover.checker import RegisterOperation
from tests.sim.failover.scenario import LEADER
from tests.sim.transactions.bank import Step, as_transaction, journal_in, text_of
from tests.sim.transactions.client import Client
from tests.sim.transactions.workload import WHOLE, Workload

APPEND = "redis.call('APPEND', KEYS[1], ARGV[1]) return redis.call('GET', KEYS[1])"
REGISTER_SHARE = 0.7


class RegisterClient(Client):
    def __init__(self, world, number):
        super().__init__(world, number)
        self.workload = RegisterWorkload(self.random, self.workload.sloppy)


class RegisterWorkload(Workload):
    def add_any(self, call):
        if is_kept_from_log(call) or (call.world.options.set_share and (
                self.random.random() < call.world.options.set_share)):
            self.set_register(call)
        elif call.world.options.set_share:
            self.random.choice((self.append_to_register, self.read_register))(call)
        elif self.random.random() < REGISTER_SHARE:
            self.random.choice((self.set_register, self.append_to_register, self.read_register))(call)
        else:
            super().add_any(call)

    def watch(self, call):
        if is_kept_from_log(call) or call.world.options.set_share:
            return self.set_register(call)
        return super().watch(call)

    def set_register(self, call):
        """In the layout `sets` a SET waits for the one before, since it would hide the loss of that."""
        sets = [one for one in call.world.registers[call.bank] if one.kind == "set"]
        if call.world.options.layout == "sets" and sets and sets[-1].value is None:
            return None if is_kept_from_log(call) else self.append_to_register(call)
        operation = new_operation(call, "set")
        steps = [Step(("SET", call.bank.key("register"), text_of([operation.number])),
                      lambda _: setattr(operation, "value", (operation.number,)))]
        is_logged = call.bank.write_level == "EACH_QUORUM"
        return call.add(operation, *(as_transaction(steps) if is_logged else steps))

    def append_to_register(self, call):
        operation, key = new_operation(call, "append"), call.bank.key("register")
        entry, note = text_of([operation.number]), value_note(call, operation)
        if self.random.random() < 0.5:
            call.add(operation, Step(("EVAL", APPEND, 1, key, entry), note))
        else:
            call.add(operation, *as_transaction([Step(("APPEND", key, entry)), Step(("GET", key), note)]))

    def read_register(self, call):
        """The scenario `whole` has the plain reads of a whole database."""
        may_be_plain = call.bank.has_one_order and call.bank.database != WHOLE
        read_register(call, is_plain=may_be_plain and self.random.random() < 0.7)


def is_kept_from_log(call):
    return call.world.options.layout == "sets" and call.machine.number != LEADER


def read_register(call, is_plain=False):
    operation, key = new_operation(call, "read"), call.bank.key("register")
    steps = [Step(("GET", key), value_note(call, operation))]
    call.add(operation, *(steps if is_plain else as_transaction(steps)))
    return operation


def new_operation(call, kind):
    operation = RegisterOperation(len(call.world.operations) + 1, call.world.loop.now_us, kind=kind)
    call.world.operations.append(operation)
    call.world.registers[call.bank].append(operation)
    return operation


def value_note(call, operation):
    """Return the function that notes what a reply shows. Before the first SET, that rests on the number 0."""
    operations = call.world.registers[call.bank]

    def note(reply):
        numbers = journal_in("register", reply)
        is_set = any(one.kind == "set" and (one.number,) == numbers[:1] for one in operations)
        operation.value = numbers if is_set else (0, *numbers)

    return note
