"""Nodes that come and ask to be let in.

A node without a cluster asks its `cluster-seeds`. Where these have founded one long ago, and it is none of
their members, whoever is asked wants it to be one (changes.joined). It hears of it with the document, or is
told why not. Several seeds may be asked at once: the second finds that it is so already.

What was written before joining would be in the way: a newcomer has an empty directory.
"""

from cluster.members.founding import HAS_DATA
from cluster.members.gossip_format import encode_refusal
from cluster.topology.changes import joined

ADMITTED_AT_ONCE = 100


class Admission:
    """`hint_window_ms` is for how long hints are kept at most: a number is not given out again before."""

    def __init__(self, env, membership, register):
        self.env, self.membership, self.register = env, membership, register
        self.hint_window_ms = 0
        self.asked = {}                    # node id -> None, of those about whom the voters are asked
        membership.admit = self.admit

    def admit(self, newcomer):
        """What to answer at once, None: it will be told."""
        place = newcomer.place
        if newcomer.has_data:
            return encode_refusal(HAS_DATA)
        if all(other.is_loopback != place.is_loopback for other in self.membership.places().values()):
            return encode_refusal(
                f"this node announces {place.ip} and the cluster {self.membership.me.ip}, but a loopback "
                "address leads to no other machine: restart the nodes that announce one with bind and "
                "cluster-announce-ip set to the address of their machine")
        if place.node_id in self.asked or len(self.asked) >= ADMITTED_AT_ONCE:
            return None
        self.asked[place.node_id] = None
        now_ms, places = self.env.clock.now_ms, self.membership.places()
        shared_port = self.membership.shared_port_of(place.node_id)
        self.register.change(
            lambda document: joined(document, place, now_ms, self.hint_window_ms, places, shared_port),
            lambda sentence: self.decided(place, sentence))
        return None

    def decided(self, place, sentence):
        del self.asked[place.node_id]
        number = self.membership.document.indices.get(place.node_id)
        if number is not None:
            self.membership.tell(number)
        elif sentence:
            self.membership.send((place.ip, place.bus_port), encode_refusal(sentence))
