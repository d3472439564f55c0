"""The cluster version: which frames, records and files the members may send and store.

Nodes of two releases share a cluster while it is upgraded. What one of them writes is stored and passed on by
the others, so a version for each link would not be enough. The topology document has one for the whole
cluster, and an operator raises it when every member runs a release that knows it (topology/upgrade.py).

Whoever adds something that the release before cannot read gives it a constant here, and sends or stores it
only if `document.cluster_version` has reached that. A node reads everything up to NEWEST at all times,
because the members learn of a new document one after the other. Decision 0048 has the reasons.
"""

FIRST = 1                      # the oldest whose folders open; documents that name no version have it
OLDEST = 4                     # that a node speaks: that of the release before
NEWEST = 5                     # with which new clusters begin

# What waits for version 2 (release 0.3.0). docs/upgrading.md has the list for operators.
TABLE_TRANSFER = 2
REDIS_7_4 = 2
SECOND_SECRET = 2
READ_PORT = 2
PLAIN_WRITES_IN_LOG = 2

# What waits for version 3 (release 0.4.0).
VERSIONED_WRITES_IN_BATCHES = 3
WATCH_OF_MISSING_KEYS = 3
MESSAGES_IN_RECEIPTS = 3
RECEIPTS_FOR_ALL_POPS = 3
PATCHES = 3
SHARED_PRESSURE = 3
JSON_DOCUMENTS = 3
MORE_BIT_OPERATIONS = 3
RUNNING_FUNCTION = 3
WAITING_RETURNS = 3
AGREED_TOTALS = 3
DUMPS = 3
COPIED_DOTS = 3

# What waits for version 4 (release 0.5.0).
SHARED_USERS = 4               # outside the standalone mode
SHARED_LEVELS = 4
INVENTORIES = 4
CENTRE_RELAY = 4
OMITTED_BODIES = 4
QUOTED_ENTRIES = 4             # release 0.4.0 would read an entire entry again for each value in it
GATHERED_STEPS = 4
DIGESTS_IN_FETCH = 4
REPEATED_EXPIRY_VOTES = 4
LONG_LEASES = 4
LONG_SEEN_WINDOW = 4
COMPACT_RENEWALS = 4
MESSAGES_BY_INTEREST = 4
SCRIPT_ORIGINS = 4
EXPIRY_MARKERS = 4
TRANSACTIONS_ACROSS_SLOTS = 4
ONE_LOG_ACROSS_CENTRES = 4     # also the ranks of leaders that go with it

# What waits for version 5 (release 0.6.0).
EVENTS_OF_MOVE = 5
