"""One bug for each rule that makes a whole database one Redis. The checker must catch each."""

from tests.sim.failover.canaries import Honest

CANARIES = {"": Honest}
