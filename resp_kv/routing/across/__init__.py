"""MULTI and WATCH over several slots of a spread database, as a layer above the commit logs (decision 0090).

    admission   which transactions may go this way
    bounds      what HOLD settles, so that no limit stops a part from finishing
    division    their commands by key, and the replies put together again
    transaction one of them from EXEC to its reply, and a group that is tried together
    scheduler   which of a node's transactions run now, and together
    attempt     the protocol at the client's node; `reading` is that of transactions which only read
    rounds      one step, sent to the leaders of many partitions
    step_job    the job of a step at a leader; `steps` says what it does there, and `commands` runs them
    pins        the keys that a leader keeps unchanged for an attempt whose check has failed before
    detours     how the other replicas keep plain writes of those keys from going round the leader
    parts       the record that an attempt has in each partition, which is also the form of its messages
    messages    what its PUBLISH commands send
    resolver    ending the attempts whose node has gone
"""
