"""The kinds of history. Each makes some races likely. Times are ticks, and a tuple is drawn from."""

from typing import NamedTuple

ALL_VERBS = ("push", "push", "push", "get", "get", "set", "del", "pop", "expire", "lend")
READS_TWO = {0: "get", 1: "get", 2: "push"}


class Scenario(NamedTuple):
    # The clients
    clients: int = 4
    turns: int = 7                      # of each client
    nodes: tuple = (1, 2, 4)
    key_counts: tuple = (2, 3, 4)
    verbs: tuple = ALL_VERBS
    plain_shares: tuple = (0.2, 0.5, 0.8)
    watch_shares: tuple = (0, 0.3)
    read_only_share: float = 0.15
    hot_keys: tuple = ()                # are SET all the time; a transaction has at most one of them
    only_transaction: dict | None = None           # is sent in each turn, in place of random commands
    loops: tuple = ()                   # one more client repeats each of these lists until the others end
    time_out: int = 600
    # The network
    distance: float = 0                 # one way, between any two nodes
    jitters: tuple = (1, 1, 1, 12)
    stalls: tuple = (0,)                # of a step on its way
    lags: tuple = (0,)                  # of all replicas of a partition
    # The faults. A history without any must answer every command.
    fault_rates: tuple = (0,)
    pauses: tuple = (10, 150, 4500)     # the longest outage, pause of a node, or delay of a repeated step
    lone_set_share: float = 0           # of the SETs, those that reach only the leader
    retention: int = 1500               # of a closed part
    purge_age: int = 200                # of a tombstone


SCENARIOS = {
    "faults": Scenario(fault_rates=(0.03, 0.1), stalls=(0, 0, 0, 25), lags=(0, 0, 30), lone_set_share=0.05),
    "late": Scenario(fault_rates=(0.1, 0.2), retention=150, plain_shares=(0.1,), clients=2, time_out=1500,
                     pauses=(10, 150, 450)),
    "outages": Scenario(fault_rates=(0.3,), retention=200, pauses=(10, 900), plain_shares=(0,), clients=1,
                        key_counts=(2,), watch_shares=(0,), verbs=("push",), time_out=3000),
    "slow": Scenario(fault_rates=(0.3,), pauses=(10,), stalls=(0, 0, 200), plain_shares=(0,), clients=2,
                     verbs=("push", "push", "expire"), watch_shares=(0,), time_out=3000),
    "races": Scenario(stalls=(0, 0, 0, 25), lags=(0, 0, 30), verbs=("push", "push", "get", "set", "del"),
                      plain_shares=(0.6, 0.8), time_out=6000),
    "failovers": Scenario(fault_rates=(0.01,), lone_set_share=0.6, stalls=(0, 0, 25), plain_shares=(0.4,)),
    "expiry": Scenario(verbs=("push", "get", "expire", "lend", "lend"), plain_shares=(0.1, 0.3), clients=3,
                       read_only_share=0.3, stalls=(0, 0, 0, 25), time_out=3000),
    "watches": Scenario(watch_shares=(0.6, 0.9), verbs=(*ALL_VERBS, "get", "get", "del"), purge_age=20,
                        plain_shares=(0.1, 0.4), time_out=3000),
    "flicker": Scenario(verbs=("set", "del", "del"), key_counts=(2,), plain_shares=(0,), watch_shares=(0,),
                        read_only_share=0.4, jitters=(1,), stalls=(0, 0, 0, 0, 0, 0, 40), purge_age=3,
                        time_out=3000),
    "skew": Scenario(verbs=("get", "push"), key_counts=(2, 3), nodes=(4,), plain_shares=(0, 0.3),
                     read_only_share=0, stalls=(0, 0, 0, 25), time_out=3000),
    "absences": Scenario(clients=1, only_transaction=READS_TWO, key_counts=(3,), nodes=(2,), jitters=(1,),
                         loops=([{0: "set", 1: "del"}, {0: "del", 1: "set"}],), purge_age=3,
                         stalls=(0, 0, 0, 0, 40), time_out=3000),
    "churn": Scenario(clients=1, turns=2, only_transaction=READS_TWO, distance=1, jitters=(1,), time_out=150,
                      loops=([{0: "push"}, {0: "del"}], [{1: "push"}, {1: "del"}])),
    "lapses": Scenario(verbs=("get", "lend"), key_counts=(2,), nodes=(4,), plain_shares=(0,), clients=1,
                       read_only_share=0, jitters=(1,), lags=(0, 30), loops=([{0: "get"}, {1: "get"}],)),
    "crowd": Scenario(clients=6, turns=4, nodes=(2, 6), plain_shares=(0,), time_out=1500),
    "hot": Scenario(hot_keys=(0, 1), key_counts=(4,), nodes=(1, 2), turns=3, plain_shares=(0,), distance=1,
                    jitters=(1,)),
    "joined": Scenario(key_counts=(2,), nodes=(1,), clients=5, plain_shares=(0.3,), watch_shares=(0,),
                       verbs=("lend",), read_only_share=0, stalls=(0, 0, 25), time_out=3000),
    "far": Scenario(distance=10, jitters=(1,), clients=3, turns=4, time_out=3000),
    "quiet": Scenario(read_only_share=1, plain_shares=(0,)),
}
