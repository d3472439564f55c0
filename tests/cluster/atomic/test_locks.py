"""A command has all its keys or none, and never waits for ever, whatever later commands use some of them."""

import random
from types import SimpleNamespace

import pytest

from cluster.atomic.locks import PASSES_MAX, WAITERS_MAX, Locks
from tests.sizes import seeds


class Command:
    """Takes its locks as an Execution does, and keeps them until it is ended."""

    def __init__(self, locks, keys, waited_ms=0, claims_keys=False):
        self.locks, self.keys, self.is_locked = locks, dict.fromkeys(keys), False
        self.task = SimpleNamespace(waited_ms=waited_ms, claims_keys=claims_keys)
        self.resume()

    def resume(self):
        self.is_locked = self.locks.acquire_for(self, self.keys)
        if self.is_locked:
            self.locks.running[self] = ()
        else:
            assert self.locks.wait(self)

    def end(self):
        self.task = None
        if self.is_locked:
            self.is_locked = False
            del self.locks.running[self]
            self.locks.release(self.keys)

    def end_if_stuck(self):
        pass

    end_if_overdue = end_if_stuck


@pytest.fixture
def env():
    return SimpleNamespace(call_later=lambda delay_ms, callback: None, monotonic_ms=0)


@pytest.fixture
def locks(env):
    return Locks(env)


def test_locks_are_had_together_or_not_at_all(locks):
    one, two, three = Command(locks, "ab"), Command(locks, "bc"), Command(locks, "c")
    assert one.is_locked and not two.is_locked and three.is_locked
    three.end()
    assert not two.is_locked
    one.end()
    assert two.is_locked


def test_waiters_hear_once_of_many_distant_turns(locks, monkeypatch):
    heard = []
    monkeypatch.setattr(Command, "allow_for_queue", heard.append, raising=False)
    *_, last = [Command(locks, "a") for _ in range(5)]
    last.end()
    for receipt in range(10):
        locks.note_distant_turn({"a": None, receipt: None}, 70)
    locks.end_overdue()
    locks.end_overdue()
    assert heard == [3 * 70] * 3


def test_keys_that_were_acquired_in_two_steps_are_released_together(locks):
    keys = {"a": None}
    assert locks.acquire(keys) and locks.acquire_more(keys, ["b"])
    locks.release(keys)
    assert locks.acquire({"a": None, "b": None}) and not locks.acquire({"b": None})


@pytest.mark.parametrize("seed", range(20))
def test_thousands_of_keys_exclude_others_like_a_few(locks, seed):
    def draw_keys():
        first = chance.randrange(6000)
        return range(first, first + chance.choice([1, 1, 3, 1500]))

    chance, commands = random.Random(seed), []
    for _ in range(100):
        holders = [command for command in commands if command.is_locked]
        used = {key for holder in holders for key in holder.keys}
        assert len(used) == sum(len(holder.keys) for holder in holders)
        keys, step, is_anybody_waiting = draw_keys(), chance.random(), locks.waiting != 0
        if step < 0.3 or not holders:
            commands.append(Command(locks, keys))
            assert is_anybody_waiting or commands[-1].is_locked == used.isdisjoint(keys)
        elif step < 0.6:
            holder = chance.choice(holders)
            more = [key for key in keys if key not in holder.keys]
            is_locked = locks.acquire_more(holder.keys, more)
            assert is_anybody_waiting or is_locked == used.isdisjoint(more)
            assert all((key in holder.keys) == is_locked for key in more)
        else:
            chance.choice(holders).end()
    while holders := [command for command in commands if command.is_locked]:
        holders[0].end()
    assert not locks.held and not locks.waiting


def test_who_waits_goes_in_order(locks):
    commands = [Command(locks, "a") for _ in range(6)]
    for command in commands:
        assert [one for one in commands if one.is_locked] == [command]
        command.end()


def test_a_repeated_attempt_goes_before_those_who_have_come_since_its_first(env, locks):
    holder, early = Command(locks, "a"), Command(locks, "a")
    env.monotonic_ms += 1500
    late, repeated = Command(locks, "a"), Command(locks, "a", waited_ms=1000)
    for command in holder, early, repeated, late:
        assert command.is_locked
        command.end()


def test_so_many_may_wait(locks):
    commands = [Command(locks, "a") for _ in range(1 + WAITERS_MAX)]
    assert not locks.wait(commands[-1])
    for command in commands:
        command.end()
    assert locks.waiting == 0


def take_turns(locks, holders, turns):
    """Each key's holder ends in turn, and a later command takes that key at once if it can."""
    for turn in range(turns):
        key = "ab"[turn % 2]
        holders[key].end()
        holders[key] = Command(locks, key)


def test_a_command_gets_two_keys_that_others_never_leave_free_together(locks):
    holders = {key: Command(locks, key) for key in "ab"}
    both = Command(locks, "ab")
    take_turns(locks, holders, PASSES_MAX + 3)
    assert both.is_locked


def test_the_earlier_command_goes_first_whichever_key_it_waits_for(locks):
    first, early, late = Command(locks, "ab"), Command(locks, "b"), Command(locks, "ab")
    first.end()
    assert early.is_locked and not late.is_locked


def test_a_command_that_has_not_been_passed_holds_nothing_up(locks):
    Command(locks, "b")
    Command(locks, "ab")
    assert Command(locks, "a").is_locked


def test_a_command_that_gives_up_frees_what_it_has_reserved(locks):
    holders = {key: Command(locks, key) for key in "ab"}
    both = Command(locks, "ab")
    take_turns(locks, holders, PASSES_MAX + 1)
    locks.end_overdue()
    assert not holders["a"].is_locked
    both.end()
    locks.end_overdue()
    assert holders["a"].is_locked


def test_a_command_that_claims_its_keys_is_not_passed(locks):
    holder, both = Command(locks, "b"), Command(locks, "ab", claims_keys=True)
    later, other = Command(locks, "a"), Command(locks, "c")
    assert other.is_locked and not later.is_locked
    holder.end()
    assert both.is_locked and not later.is_locked
    both.end()
    assert later.is_locked and locks.claims == {}


def test_a_claim_does_not_hold_up_an_earlier_command(locks):
    Command(locks, "b")
    Command(locks, "ab", claims_keys=True)
    assert Command(locks, "a", waited_ms=1).is_locked


def test_a_claim_ends_with_its_command(locks):
    Command(locks, "b")
    Command(locks, "ab", claims_keys=True).end()
    assert Command(locks, "a").is_locked


@pytest.mark.parametrize("seed", range(20))
def test_no_later_command_gets_a_claimed_key(locks, seed):
    draw, commands = random.Random(seed), []
    for _ in range(1000):
        while len(commands) < 12:
            keys = draw.sample("abcde", draw.randint(1, 3))
            commands.append(Command(locks, keys, claims_keys=draw.random() < 0.3))
        for place, earlier in enumerate(commands):
            if earlier.task.claims_keys and not earlier.is_locked:
                assert not any(later.is_locked and later.keys.keys() & earlier.keys
                               for later in commands[place + 1:])
        ending = draw.choice([command for command in commands if command.is_locked])
        commands.remove(ending)
        ending.end()


@pytest.mark.parametrize("claiming_share", [0, 0.3])
@pytest.mark.parametrize("seed", seeds(20, 5))
def test_no_deadlock_no_shared_key_and_no_long_wait(env, locks, seed, claiming_share):
    """Twelve clients send commands of one to three keys, and some give up. Beside claims, some count as
    having arrived earlier."""
    draw = random.Random(seed)

    def new(step):
        env.monotonic_ms = step
        keys = draw.sample("abcde", draw.randint(1, 3))
        waited_ms = draw.choice([0, 0, 5]) if claiming_share else 0
        return Command(locks, keys, waited_ms, draw.random() < claiming_share), step

    clients = [new(0) for _ in range(12)]
    for step in range(2000):
        keys = [key for command in locks.running for key in command.keys]
        assert keys and len(keys) == len(set(keys))
        assert step - min(since for command, since in clients if not command.is_locked) < 100
        ending = draw.choice([number for number, (command, _) in enumerate(clients)
                              if command.is_locked or draw.random() < 0.02])
        clients[ending][0].end()
        locks.end_overdue()
        clients[ending] = new(step)
    while locks.running:
        next(iter(locks.running)).end()
    assert locks.held == locks.claims == {} and locks.waiting == 0
