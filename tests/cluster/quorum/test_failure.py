"""What a Failure means does not depend on how its sentence ends, and reaches the node that asked."""

import pytest

from cluster.placement.keys import stored_key
from cluster.quorum.failure import Cause, Failure, as_failure, of_stored_write, refusal
from cluster.requests.request import Sink
from tests.resp_kv.replicated import nodes  # noqa: F401 (a fixture)


def test_a_text_alone_promises_nothing():
    failure = as_failure("TIMEOUT it is late; nothing was done")
    assert failure.is_open and failure.is_lost and not failure.definite


def test_a_refusal_is_definite():
    failure = refusal("TIMEOUT it is late")
    assert failure == "TIMEOUT it is late; nothing was done"
    assert failure.definite and failure.is_transient and not failure.is_open and not failure.is_lost


class Outcome(Sink):
    def finished(self, request):
        self.failure = request.text


@pytest.mark.parametrize("sent", [
    refusal("ERR one fault", Cause.ONE_COMMAND), Failure("TIMEOUT late; nothing was done"),
    Failure("NOQUORUM two\r\nlines", definite=True)])
def test_it_crosses_the_bus(nodes, sent):  # noqa: F811
    outcome = Outcome()
    nodes[0].router.execute = lambda command: command.answer(None, sent)
    nodes[1].coordinator.execute(0, stored_key(0, b"a"), b"*", 100, 2000, 0, outcome)
    nodes.run()
    came = outcome.failure
    assert came == sent.replace("\r\n", "  ") and came.relayed and not came.is_lost
    assert (came.definite, came.cause) == (sent.definite, sent.cause)


def test_a_write_that_may_be_stored_never_ends_with_the_code_that_invites_a_retry():
    failure = of_stored_write(refusal("CLUSTERDOWN it has moved"))
    assert failure == "TIMEOUT it has moved; the write may still take effect" and not failure.definite
