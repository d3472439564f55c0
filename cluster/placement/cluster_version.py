"""The cluster version: which frames, records and files the members may send and store.

Nodes of two releases share a cluster while it is upgraded. What one of them writes is stored and passed on by
the others, so a version for each link would not be enough. The topology document has one for the whole
cluster, and an operator raises it when every member runs a release that knows it (topology/upgrade.py).

Whoever adds something that the release before cannot read gives it a constant here, and sends or stores it
only if `document.cluster_version` has reached that. A node reads everything up to NEWEST at all times,
because the members learn of a new document one after the other.

A release speaks its own version and that of the release before, so a running node never has a document below
OLDEST. Older folders are raised before they are opened (resp_kv/shell/migration/roll_call.py), and what they
store stays readable for good. Decision 0049 has the reasons.
"""

FIRST = 1                      # the oldest whose folders open; documents that name no version have it
OLDEST = 5                     # that a node speaks: that of the release before
NEWEST = 6                     # with which new clusters begin

# What waits for version 6 (release 0.7.0).
OVERLAPPED_SYNCS = 6           # entries and paired writes that are answered before a sync
COPIES_ON_ONE_MACHINE = 6      # every copy on a sole machine, and `shared_ports` in documents
CLIENT_PORT_BY_DEFAULT = 6     # members announce a cluster-client-port that no directive names
SHARED_USERS = 6               # members without a record of users begin to share them, as founders do
APPOINTED_MASTERS = 6          # SENTINEL FAILOVER, and the claims that follow from it
CLOCK_SETTING = 6              # clients see the majority's system time, and the document has its shift
HOLDS_IN_VOTES = 6             # a vote carries the voter's holds of flushes
RECORDING = 6                  # scripts and commands across slots: the step TRY, and prefaces in parts
UPKEEP_GRANTS = 6              # a full cache's grant has a count beside its refusal
