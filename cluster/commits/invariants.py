"""What must hold when a replica votes, and when a candidate takes office. A breach halts the node.

Together these rules give a term one leader, which has every chosen entry, and which begins only when its
predecessor has stopped reading alone. They judge this node's own decision by its own state, and never the
content of a frame, so no late or repeated frame can break one.
"""

from typing import Any

from cluster.commits.votes import Role, positions_of


def check_vote(election: Any, candidate: int, term: int) -> None:
    """Check a vote that is about to be sent."""
    log, halt = election.log, election.env.halt
    if term != log.promised:
        halt(f"log {log.group} votes in term {term}, but has promised term {log.promised}")
    if election.leader.role is Role.LEADER:
        halt(f"log {log.group} votes for member {candidate} while this node leads it")
    check_leases(election, "votes", [candidate])


def check_victory(election: Any, plan: Any, best: Any) -> None:
    """Check a campaign that is about to end in office, and to continue the log of the Ballot `best`."""
    log, halt, term, me = election.log, election.env.halt, election.term, election.roster.me
    if term <= log.promised:
        halt(f"log {log.group} is won in term {term}, after term {log.promised} was promised")
    if election.since != plan.since:
        halt(f"log {log.group} is won in epoch {plan.since} with votes of epoch {election.since}")
    counting = {member: (ballot.accepted, ballot.last)
                for member, ballot in election.ballots.items() if ballot.counts}
    if log.may_vote:
        counting[me] = log.accepted, log.last
    need = plan.need_of(election.leader.level, True)
    if not (need.is_met(positions_of(plan, list(counting)))
            or election.are_all(plan, need, positions_of(plan, [*election.ballots, me]))):
        halt(f"log {log.group} is won without a majority, by the votes of members {sorted(counting)}")
    if any(position > (best.accepted, best.last) for position in counting.values()):
        halt(f"log {log.group} goes on from entry {best.last} of term {best.accepted}, but a voter has more")
    check_leases(election, "is won", list(election.ballots))


def check_leases(election: Any, action: str, consenting: list[int]) -> None:
    """Check that this replica is bound by no leader lease, except for one of the `consenting` members."""
    log, halt, now_ms = election.log, election.env.halt, election.env.steady_ms()
    if (holder := log.lease_holder()) not in (-1, *consenting):
        halt(f"log {log.group} {action} during the lease of member {holder}")
    if now_ms < election.coordinator.leases.grantor.free_ms and len(election.voters_of(election.plan)) > 1:
        halt(f"log {log.group} {action} while a lease from before the start may still run")
