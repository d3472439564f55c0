"""What a node answers on a connection before it knows which member is at the other end."""

from types import SimpleNamespace

from cluster.repair.comparisons import Comparisons
from cluster.repair.format import LINES, decode_message
from cluster.repair.questions import ANSWER_MS
from resp_kv.shell.sockets.link import Link
from tests.resp_kv.faulty import nodes

__all__ = ["nodes"]


def test_a_question_of_repair_is_refused_instead_of_left_to_its_time_out(nodes):
    repairer, results = nodes[0].whole.repairer, []
    repairer.questions.answer_ms = ANSWER_MS
    nodes.lose_frames(lambda frame: frame.kind == "M" and decode_message(frame.body).step != LINES)
    Comparisons(repairer).request([(0, repairer.plans[0].since, 1)], results.append)
    nodes.wait_until(lambda: nodes.lost)
    link = Link(SimpleNamespace(has_left=lambda link: False), False)
    link.ready = True
    nodes[1].answer_frame = lambda _, frame: nodes.send(1, 0, "answer", frame)
    link.feed(nodes.lost[0][-1], nodes[1].coordinator)
    nodes.run()
    assert results == [False]
