"""What is demanded of blocking commands. Quorums are strict, and what a loss of power meets is synced.

    honest         whatever is delivered or left was pushed
    at least once  an acknowledged element was in a reply that has left its node, or is still there: to be
                   had, in the second list of BLMOVE, or pending in its group. One exception: holders.py
    exactly once   while no node fails nothing is delivered twice, or delivered and still to be had, and no
                   command ends in an error; though clients hang up, or their time is over, in any instant.
                   The same holds while one node fails that has no clients (bystanders.py). While all replicas
                   fail commands do, too, but nothing is delivered twice to the clients of another node
    awake          in the end nobody waits beside a key that has something, nor for longer than it asked to.
                   While no node fails that takes no renewal
    in order       in a whole database, while no node fails and none hands over, nobody gets an element while
                   a client that came earlier goes on waiting for its key
"""

from collections import Counter

from tests.sim.checkers import Violation

MARGIN_US = 100_000                  # longer than a command or a reply is on its way


def check_awake(sleepers, fresh):
    """`fresh`: {key: the call that has read what is still to be had}."""
    for call in sleepers:
        if call.has_end:
            raise Violation("a command is never answered", call.keys[0], [call], call.end_us)
        for key in call.keys:
            if fresh[key].taken:
                raise Violation("a client sleeps beside a filled key", key, [call, fresh[key]], call.end_us)


def check_delivered(calls, excused):
    pushes = {element: call for call in calls for element in call.given}
    found = {element: call for call in calls for element in call.taken}
    for element, call in found.items():
        if element not in pushes:
            raise Violation(f"nobody has pushed {element.decode()}", call.keys[0], [call], call.end_us)
    for element, push in pushes.items():
        if push.succeeded and element not in found and element not in excused:
            raise Violation(f"element {element.decode()} is lost", push.keys[0], [push], calls[-1].end_us)


def check_answered(calls):
    for call in calls:
        if call.reply.startswith(b"-"):
            raise Violation("a command fails at a healthy node", call.keys[0], [call], call.end_us)


def check_once(calls):
    counts = Counter(element for call in calls for element in call.taken)
    for call in calls:
        for element in call.taken:
            if counts[element] > 1:
                both = [one for one in calls if element in one.taken]
                raise Violation(f"{element.decode()} is delivered twice", call.keys[0], both,
                                both[-1].end_us)


def check_order(calls, way_us=0):
    """`way_us` is how much longer a command or a reply may be on its way between data centres."""
    margin_us = MARGIN_US + way_us
    pushes = {element: call for call in calls for element in call.given}
    waits = [call for call in calls if call.may_wait]
    for later in [call for call in waits if call.taken]:
        key = pushes[later.taken[0]].keys[0]
        for earlier in waits:
            was_served_after = earlier.taken and pushes[earlier.taken[0]].start_us > later.end_us
            if key in earlier.keys and earlier.start_us + margin_us < later.start_us and (
                    was_served_after or earlier.end_us > later.end_us + margin_us):
                raise Violation("a client is overtaken", key, [earlier, later], later.end_us)
