"""Every directive: its name, kind, default, whether CONFIG SET may change it, its needs, and one sentence.

Names and units are Redis's wherever the meaning is Redis's; those marked `ours` are not known to
Redis. `accepted` ones change nothing here: they exist so that a redis.conf starts and clients find
what they ask for. The start of the server, CONFIG, conf/resp-kv.conf and docs/configuration.md all
come from, or are checked against, these rows.
"""

from dataclasses import dataclass

from cluster.placement.cluster_version import OLDEST
from resp_kv.config.choices import UserChoices
from resp_kv.config.kinds import (
    ENGINE_BYTES_MAX,
    INT_MAX,
    LONG_MAX,
    Addresses,
    ClusterVersion,
    Copies,
    Databases,
    Enum,
    EventClasses,
    EvictionPolicy,
    FileName,
    FilePath,
    Folder,
    Integer,
    Kind,
    Label,
    Level,
    LogFormat,
    Memory,
    Octal,
    Only,
    OrAuto,
    OutputLimits,
    Password,
    Percentiles,
    PowerOfTwo,
    Processes,
    SavePoints,
    Secret,
    TlsProtocols,
    Weight,
    Words,
    YesNo,
)
from resp_kv.config.needs import (
    ALWAYS,
    BOTH_PROTOCOLS,
    CLUSTER,
    CLUSTER_CLIENTS,
    COMPRESSION,
    CONSOLE,
    EVENT_CHANNEL,
    HOST_NAMES,
    LATENCY_TRACKING,
    NO_RDB_FILE,
    OWN_PORT,
    REDIRECTS,
    SAVED_USERS,
    SENTINEL,
    SINGLE_NODE,
    SLOW_LOG,
    TCP,
    TLS,
    TLS_1_2,
    TLS_CLIENT,
    TLS_SERVER,
    WHOLE_FALLBACKS,
    Needs,
    either,
    given,
    never,
)
from resp_kv.config.sentinel import MasterNames

MIB = 2**20
BULK_BYTES_MAX = 1 << 40         # the parser's arithmetic on lengths relies on this bound


@dataclass(frozen=True, slots=True)
class Directive:
    name: str
    group: str
    kind: Kind
    default: str
    sentence: str
    mutable: bool
    ours: bool
    accepted: bool
    per_process: bool            # with `processes`, CONFIG SET changes only the process that runs it
    needs: Needs                 # without these it has no effect


DIRECTIVES: dict[str, Directive] = {}


def _group(title):
    def directive(name, kind, default, sentence, *, needs, mutable=False, ours=False, accepted=False,
                  per_process=False):
        DIRECTIVES[name] = Directive(
            name, title, kind, default, sentence, mutable or accepted, ours, accepted, per_process, needs
        )

    return directive


network = _group("Network")
network("bind", Words("addresses"), "127.0.0.1 -::1",
        "Addresses to listen on; `*` is all of IPv4, `-` before one allows it to be missing.", needs=TCP)
network("port", Integer(0, 65535), "6379", "TCP port for clients; 0 listens on none.", needs=ALWAYS)
network("protected-mode", YesNo(), "yes",
        "Refuse clients from other machines while there is no password.", mutable=True,
        needs=either(TCP, CONSOLE))
network("unixsocket", FilePath(), "", "Unix socket to listen on as well, relative to dir; empty: none.",
        needs=ALWAYS)
network("unixsocketperm", Octal(0, 0o777), "0",
        "Permission bits of the Unix socket, octal; 0 admits the user of the server alone.",
        needs=given("unixsocket"))
network("processes", Processes(128), "1",
        "Processes that share `port`, each with a part of the data: one for each core (auto), or so many. "
        "Two or more are a cluster on one machine, and each has a port of its own for cluster clients: the "
        "numbers behind `port`.", ours=True, needs=OWN_PORT)
network("shared-port", Integer(0, 65535), "0",
        "A second port for clients, on which other processes of this user listen as well: each connection "
        "goes to one of them. 0: none. `processes` sets it.", ours=True, needs=ALWAYS)
network("tcp-backlog", Integer(0, INT_MAX), "511",
        "Connections that the kernel may hold before they are accepted.", needs=ALWAYS)
network("tcp-keepalive", Integer(0, INT_MAX), "300",
        "Seconds after which the kernel probes a silent client; 0 never, over 32767 counts as 32767.",
        mutable=True, needs=TCP)
network("timeout", Integer(0, INT_MAX), "0",
        "Seconds after which an idle client is closed; 0 never.", mutable=True, needs=ALWAYS)
network("metrics-port", Integer(0, 65535), "0",
        "HTTP port for Prometheus (/metrics) and for who watches the node (/healthz, /readyz); 0: none.",
        ours=True, needs=ALWAYS)
network("metrics-bind", Words("addresses"), "127.0.0.1 -::1",
        "Addresses of that port, written as for `bind`. It asks for no password and shows no data.",
        ours=True, needs=given("metrics-port"))
network("console-port", Integer(0, 65535), "0",
        "HTTP port for the console, a page in the browser; 0: none. It asks for a user of the node.",
        ours=True, needs=ALWAYS)
network("console-bind", Words("addresses"), "127.0.0.1 -::1",
        "Addresses of that port, written as for `bind`.", ours=True, needs=CONSOLE)

tls = _group("TLS")
tls("tls-port", Integer(0, 65535), "0", "TCP port for clients that speak TLS; 0: none.", needs=ALWAYS)
tls("tls-cert-file", FileName(), "",
    "Certificate of this node, PEM, with those between it and its authority. Names of files are relative to "
    "dir.", mutable=True, needs=TLS)
tls("tls-key-file", FileName(), "", "Its private key; empty: it is in the same file.", mutable=True,
    needs=TLS)
tls("tls-key-file-pass", Secret(), "", "Password of that key.", mutable=True, needs=TLS)
tls("tls-ca-cert-file", FileName(), "",
    "Certificates of the authorities whose clients and nodes are let in.", mutable=True, needs=TLS)
tls("tls-ca-cert-dir", FileName(), "", "The same as a folder, prepared by `openssl rehash`.", mutable=True,
    needs=TLS)
tls("tls-auth-clients", Enum("yes", "no", "optional"), "yes", "Whether clients need a certificate, too.",
    mutable=True, needs=TLS_SERVER)
tls("tls-cluster", YesNo(), "no", "Whether nodes speak TLS with each other: all of them or none.",
    needs=ALWAYS)
tls("tls-client-cert-file", FileName(), "",
    "Certificate for connections to other nodes; empty: that of tls-cert-file.", mutable=True,
    needs=TLS_CLIENT)
tls("tls-client-key-file", FileName(), "", "Its private key; empty: it is in the same file.", mutable=True,
    needs=TLS_CLIENT + given("tls-client-cert-file"))
tls("tls-client-key-file-pass", Secret(), "", "Password of that key.", mutable=True,
    needs=TLS_CLIENT + given("tls-client-cert-file"))
tls("tls-protocols", TlsProtocols(), "", "TLSv1.2, TLSv1.3 or both; empty: both.", mutable=True, needs=TLS)
tls("tls-ciphers", Kind(), "",
    "Ciphers for TLS 1.2, as `openssl ciphers` names them; empty: those of OpenSSL.", mutable=True,
    needs=TLS + TLS_1_2)
tls("tls-prefer-server-ciphers", YesNo(), "no", "Choose by the order of this node, not of the client.",
    mutable=True, needs=TLS_SERVER)
tls("tls-dh-params-file", FileName(), "", "Parameters for Diffie-Hellman in TLS 1.2.", mutable=True,
    needs=TLS_SERVER + TLS_1_2)

access = _group("Access")
access("requirepass", Password(), "",
       "Password that AUTH and HELLO demand of the user `default`; empty: none.", mutable=True, needs=ALWAYS)
access("aclfile", FilePath(), "",
       "File of users and their rules, relative to dir, for ACL LOAD and SAVE; empty: lines `user` here.",
       needs=ALWAYS)
access("acl-pubsub-default", Enum("resetchannels", "allchannels"), "resetchannels",
       "What a new user may do with channels before a rule says it: nothing, or all.", mutable=True,
       needs=ALWAYS)
access("acllog-max-len", Integer(0, LONG_MAX), "128", "Refusals that ACL LOG remembers.", mutable=True,
       needs=ALWAYS)

general = _group("General")
general("daemonize", Only(YesNo(), False,
        "resp-kv stays in the foreground; let systemd or a container run it in the background",
        harmless=True), "no", "Always no: the server stays in the foreground.", needs=ALWAYS)
general("pidfile", FilePath(), "",
        "File that holds the process number while the server runs, relative to dir.", needs=ALWAYS)
general("loglevel", Enum("debug", "verbose", "notice", "warning", "nothing"), "notice",
        "The least important messages that are still logged.", mutable=True, needs=ALWAYS)
general("logfile", FilePath(), "", "File that log lines go to, relative to dir; empty: standard output.",
        needs=ALWAYS)
general("log-format", LogFormat(), "text",
        "Log lines as people read them, or each as a JSON object.", ours=True, needs=ALWAYS)
general("databases", Integer(1, INT_MAX), "16",
        "Logical databases, chosen with SELECT. A number above 16 counts as 16, with a warning.",
        needs=ALWAYS)
general("hz", Integer(1, INT_MAX), "10",
        "Background rounds a second (idle clients, statistics), cut to 1 to 500.", mutable=True, needs=ALWAYS)
general("always-show-logo", YesNo(), "no", "There is no logo.", accepted=True,
        needs=never("there is no logo"))

limits = _group("Limits")
limits("maxclients", Integer(1, INT_MAX), "10000",
       "Clients at the same time; further ones get an error and are closed.", mutable=True, needs=ALWAYS)
limits("max-pair-bytes", Memory(64, 32 * MIB), "16mb",
       "Key plus value of one pair, or key plus one item of a collection; a larger write is refused and "
       "stores nothing.",
       mutable=True, ours=True, needs=ALWAYS)
limits("collection-packed-items", Integer(1, 1024), "64",
       "Items of a hash, set, sorted set, list or stream that may share one record on a single node; beyond "
       "it each has one. A cluster always takes 64.",
       mutable=True, ours=True, needs=SINGLE_NODE)
limits("collection-packed-bytes", Memory(0, MIB), "1kb",
       "Bytes of the items that may share one record on a single node; with more each has its own. A cluster "
       "always takes 16 KB.", mutable=True, ours=True, needs=SINGLE_NODE)
limits("proto-max-bulk-len", Memory(MIB, BULK_BYTES_MAX), "512mb",
       "Length of one argument of a command.", mutable=True, needs=ALWAYS)
_QUARTER = " auto: a quarter of the memory limit, from 33mb to {}."
limits("max-reply-bytes", OrAuto(Memory(MIB, BULK_BYTES_MAX)), "auto",
       "Size of one reply with several elements, or of all replies of a transaction; a larger read is "
       "refused." + _QUARTER.format("256mb"), mutable=True, ours=True, needs=ALWAYS)
limits("max-expanded-bytes", OrAuto(Memory(MIB, BULK_BYTES_MAX)), "auto",
       "What the compressed parts of one RESTORE, or the values that a JSON command parses or matches, may "
       "take in memory; more is refused and stores nothing." + _QUARTER.format("256mb"),
       mutable=True, ours=True, needs=ALWAYS)
limits("json-max-steps", Integer(1000, LONG_MAX), "2000000",
       "Work of one JSON command; more is refused and changes nothing. A look at one value, or at 512 "
       "bytes, takes a few steps.", mutable=True, ours=True, needs=ALWAYS)
limits("client-query-buffer-limit", OrAuto(Memory(MIB)), "auto",
       "Bytes that one client may pile up: of one command or transaction, or of commands that wait until it "
       "reads its replies. Beyond that it is closed." + _QUARTER.format("1gb")
       + " Commands that wait may then still take 1gb, on disk.", mutable=True, needs=ALWAYS)
limits("client-output-buffer-limit", OutputLimits(),
       "normal 0 0 0 slave 256mb 64mb 60 pubsub 32mb 8mb 60",
       "Unread replies after which a client is closed: at the hard limit at once, over the soft "
       "limit after so many seconds; 0 is no limit.", mutable=True, needs=ALWAYS)

durability = _group("Durability")
durability("dir", Folder(), "./data",
           "Folder of the data; it is created when it is missing. A leading `~` or `$HOME` is refused.",
           needs=ALWAYS)
durability("appendonly", Only(YesNo(), True,
           "resp-kv always keeps its log; `appendfsync no` is the least durable choice",
           harmless=True), "yes", "Always yes: every write goes to the log.", mutable=True, needs=ALWAYS)
durability("appendfsync", Enum("everysec", "always", "no"), "always",
           "When the log is fsynced: `always` before each OK, `everysec` about once a second, "
           "`no` when the kernel likes.", mutable=True, needs=ALWAYS)
durability("dbfilename", Label(), "dump.rdb",
           "No such file is written. While one exists in `dir`, SAVE and BGSAVE are refused, so that no "
           "script takes it for a backup.", accepted=True,
           needs=NO_RDB_FILE)
durability("save", SavePoints(), "",
           "Accepted and shown. Nothing is scheduled by it: the log and the tables already hold "
           "every write.", accepted=True, needs=NO_RDB_FILE)

memory = _group("Memory")
memory("maxmemory", Memory(), "0",
       "Resident memory of the entire server. The `auto` values here and under Limits follow from it. "
       "Data that does not fit stays on disk. Peaks may take a quarter more. 0: a share of the limit of "
       "the container or the process, if there is one.",
       mutable=True, needs=ALWAYS)
memory("maxmemory-policy", EvictionPolicy(), "noeviction",
       "Another policy is accepted with a warning, and this stays noeviction: see `eviction-policy`.",
       mutable=True, needs=ALWAYS)
_AUTO = " auto: a share of the memory limit, or {} without one."
memory("memtable-bytes", OrAuto(Memory(MIB, ENGINE_BYTES_MAX)), "auto",
       "Memory for new writes before they become tables." + _AUTO.format("512mb"), mutable=True, ours=True,
       needs=ALWAYS)
memory("collection-cache-bytes", OrAuto(Memory(0)), "auto",
       "Memory for the parts of large hashes, sets, sorted sets, lists and streams that are in use."
       + _AUTO.format("256mb"), mutable=True, ours=True, needs=ALWAYS)
memory("block-cache-bytes", OrAuto(Memory(MIB, ENGINE_BYTES_MAX)), "auto",
       "Memory for blocks of tables that were read, and for records that were read lately."
       + _AUTO.format("256mb"), mutable=True, ours=True, needs=ALWAYS)
for _what in ("lazy-eviction", "lazy-expire", "lazy-server-del", "lazy-user-del",
              "lazy-user-flush"):
    memory(f"lazyfree-{_what}", YesNo(), "no",
           "Deleting is always a small write; space comes back in compaction.", accepted=True,
           needs=never("deleting is always a small write"))

eviction = _group("Eviction")
eviction("eviction-databases", Databases(), "",
         "The databases that are caches, and lose keys when the data folder nears its bound.",
         mutable=True, ours=True, needs=given("eviction-disk-bytes"))
eviction("eviction-disk-bytes", Memory(), "0",
         "The bound of the data folder, without checkpoints, kept logs and dumps: 64mb or more for each "
         "process. 0: nothing is evicted.", mutable=True, ours=True, needs=given("eviction-databases"))
eviction("eviction-policy", Enum("allkeys-lru", "volatile-lru", "volatile-ttl"), "allkeys-lru",
         "Which keys go: the least recently used, those among the keys with a TTL, or those that expire "
         "first.", mutable=True, ours=True, needs=given("eviction-databases") + given("eviction-disk-bytes"))

storage = _group("Storage engine")
storage("log-bytes-max", Memory(MIB, ENGINE_BYTES_MAX), "512mb",
        "Log that is not yet in tables; bounds the time of a restart.", ours=True, needs=ALWAYS)
storage("log-keep-bytes", Memory(), "0",
        "Old log to keep for the next backup, so that any time since the last one can be restored.",
        mutable=True, ours=True, needs=ALWAYS)
storage("block-bytes", Memory(512, 16 * MIB), "4kb",
        "Size at which a block of a table is closed; up to twice that for a few compressed records.",
        ours=True, needs=ALWAYS)
storage("compression", Enum("zstd", "none"), "zstd", "Compression of table blocks.", ours=True, needs=ALWAYS)
storage("compression-level", Integer(1, 19), "1",
        "Zstandard level: higher is smaller and slower.", ours=True, needs=COMPRESSION)
storage("compression-dictionary-bytes", Memory(0, MIB), "0",
        "Length of the Zstandard dictionary that a compaction trains for each table and keeps where "
        "that saves space: for small values that resemble each other, such as JSON. 0 trains none.",
        ours=True, needs=COMPRESSION)
storage("bloom-bits-per-key", Integer(0, 64), "10",
        "Filter bits that spare a disk read for a missing key (10: about 1 % read in vain); "
        "0 makes no filters.", ours=True, needs=ALWAYS)
storage("table-bytes-max", Memory(MIB, ENGINE_BYTES_MAX), "64mb",
        "Size at which a compaction starts its next table.", ours=True, needs=ALWAYS)
storage("compaction-rate-limit", Memory(), "0",
        "Bytes of keys and values a second that a compaction may merge; 0 is no limit.",
        mutable=True, ours=True, needs=ALWAYS)
storage("scrub-interval", Integer(0, INT_MAX), "604800",
        "Seconds that one paced check of all tables for damage takes. With 0 they are checked only on "
        "request (KV.SCRUB).", mutable=True, ours=True, needs=ALWAYS)
storage("compaction-threads", Integer(1, 64), "1",
        "Threads for flushes and compactions.", ours=True, needs=ALWAYS)
storage("reader-threads", Integer(1, 64), "2",
        "Threads for reads that neither cache nor page cache can answer.", ours=True, needs=ALWAYS)

encodings = _group("Encodings")
_ENCODING = "Decides what OBJECT ENCODING reports for {}, as in Redis. It has no effect on storage."
for _type, _entries in (("hash", 512), ("set", 128), ("zset", 128)):
    encodings(f"{_type}-max-listpack-entries", Integer(0, LONG_MAX), str(_entries),
              _ENCODING.format(f"a {_type}"), mutable=True, needs=ALWAYS)
    encodings(f"{_type}-max-listpack-value", Integer(0, LONG_MAX), "64", _ENCODING.format(f"a {_type}"),
              mutable=True, needs=ALWAYS)
encodings("set-max-intset-entries", Integer(0, LONG_MAX), "512", _ENCODING.format("a set of integers"),
          mutable=True, needs=ALWAYS)
encodings("list-max-listpack-size", Integer(-5, INT_MAX), "-2",
          _ENCODING.format("a list") + " Elements, or -1 to -5 for 4 to 64 KB.", mutable=True, needs=ALWAYS)

_NODE = "`XADD` and `XTRIM` with `~` remove entries by so many {}, as Redis does. 0: no bound."
encodings("stream-node-max-entries", Integer(0, LONG_MAX), "100", _NODE.format("at once"), mutable=True,
          needs=ALWAYS)
encodings("stream-node-max-bytes", Memory(), "4096", _NODE.format("bytes"), mutable=True, needs=ALWAYS)

diagnostics = _group("Diagnostics")
diagnostics("notify-keyspace-events", EventClasses(), "",
            "Events of keys that are published: K to __keyspace@DB__:KEY, E to __keyevent@DB__:EVENT, and of "
            "which classes, A for all but n and m; see docs/reference/messages.md. It makes all "
            "commands slower.",
            mutable=True, needs=EVENT_CHANNEL)
diagnostics("tracking-table-max-keys", OrAuto(Integer(0, LONG_MAX)), "auto",
            "Keys that `CLIENT TRACKING` remembers; older ones are reported as changed. 0: no bound. auto: "
            "one for each 4000 bytes of the memory limit, and at most a million.",
            mutable=True, needs=ALWAYS)
diagnostics("slowlog-log-slower-than", Integer(-1, LONG_MAX), "10000",
            "Microseconds from which a command is noted in SLOWLOG; -1 notes none.", mutable=True,
            needs=ALWAYS)
diagnostics("slowlog-max-len", Integer(0, LONG_MAX), "128",
            "Entries that SLOWLOG keeps.", mutable=True, needs=SLOW_LOG)
diagnostics("latency-monitor-threshold", Integer(0, LONG_MAX), "0",
            "Milliseconds from which LATENCY notes an event; 0 notes none.", mutable=True, needs=ALWAYS)
diagnostics("latency-tracking", YesNo(), "yes",
            "Keep a latency histogram for each command.", mutable=True, needs=ALWAYS)
diagnostics("latency-tracking-info-percentiles", Percentiles("percentiles"), "50 99 99.9",
            "Percentiles that INFO latencystats shows.", mutable=True, needs=LATENCY_TRACKING)
diagnostics("busy-reply-threshold", Integer(0, LONG_MAX), "5000",
            "Milliseconds after which others hear that a script keeps the server busy, and may end it by "
            "SCRIPT KILL; 0: never.", mutable=True, needs=ALWAYS)

cluster = _group("Cluster")
cluster("cluster-enabled", YesNo(), "no",
        "Be a node of a cluster: of the one that cluster-seeds names, or without seeds a cluster "
        "of this node alone, which an empty directory founds only with the option `--new-cluster`.",
        needs=ALWAYS)
cluster("cluster-seeds", Addresses(), "",
        "Bus addresses: of the nodes that found the cluster, the same list on each; or, for a node with an "
        "empty directory, of members of a cluster that it is to join.", ours=True, needs=CLUSTER)
cluster("cluster-secret", Secret(), "",
        "Text of 32 characters or more that every node of the cluster must know to be let in. Empty: any "
        "process of this machine is, and no other machine; then `bind` must name loopback addresses only, "
        "and clients must need no login.",
        ours=True, needs=CLUSTER)
cluster("cluster-old-secret", Secret(), "",
        "The former cluster-secret, while it is being replaced node by node: nodes that have either one are "
        "let in. `none` stands for a cluster that had no secret. Remove it afterwards.",
        ours=True, needs=CLUSTER)
cluster("cluster-port", Integer(0, 65535), "0", "Bus port; 0 is the client port plus 10000.", needs=CLUSTER)
cluster("cluster-client-port", Integer(0, 65535), "0",
        "Port for cluster clients, on the addresses of `bind`. The map of slots and MOVED name it, and the "
        "node answers there as a master of Redis Cluster does; on its other ports the cluster is one server. "
        "0: the client port plus 1000, which the map names from cluster version 6. With both port and "
        "tls-port, with cluster-announce-port, or if that sum is no free port of this node, the map is "
        "refused until a port is named.", ours=True, needs=CLUSTER_CLIENTS)
cluster("cluster-client-tls", YesNo(), "yes",
        "Whether cluster-client-port speaks TLS on a node with both port and tls-port. Clients of the other "
        "kind are refused the map of slots. Give all nodes the same value.", ours=True,
        needs=CLUSTER_CLIENTS + BOTH_PROTOCOLS)
cluster("cluster-node-timeout", Integer(0, LONG_MAX), "4000",
        "Milliseconds of silence after which a node is suspected. It counts as down when a second node "
        "agrees. Give all nodes the same value, from 400 to 600000; 0 stands for the default. A node sends "
        "four heartbeats in this time, and CONFIG SET never makes them rarer than at its start. Keep it "
        "above write-request-timeout, so that a frozen node that wakes up runs no command that was given up.",
        mutable=True, needs=CLUSTER)
cluster("cluster-partitions", PowerOfTwo(1, 16384), "256",
        "Pieces that the slots are cut into, for placing and moving; fixed once the cluster is "
        "founded.", ours=True, needs=CLUSTER)
cluster("cluster-whole-databases", Databases(), "1-15",
        "Databases of which all keys lie on the same nodes: there every command, transaction and script may "
        "touch any keys, as on a single Redis. The others are spread over all nodes, key by key. Fixed once "
        "the cluster is founded.", ours=True, needs=CLUSTER)
cluster("cluster-version", ClusterVersion(), "0",
        "The cluster version with which a new cluster is founded; 0 is the newest. Version "
        f"{OLDEST} lets nodes of the release before join. It has no effect on a cluster that exists.",
        ours=True, needs=CLUSTER)
cluster("cluster-absent-members", Addresses(), "",
        "Members, as the log names them, for which this node does not wait before it raises a folder to "
        f"cluster version {OLDEST}. They stay members. Remove it afterwards.", ours=True, needs=CLUSTER)
cluster("cluster-standalone", YesNo(), "no",
        "Act as one Redis server, for applications that are not made for a cluster: all databases are whole, "
        "and INFO, HELLO and CLUSTER answer as on a standalone Redis. Set it on each node, before the "
        "cluster is founded. The data of a single node that founds it is converted.", ours=True,
        needs=CLUSTER)
cluster("cluster-shared-users", YesNo(), "yes",
        "All nodes share their users, requirepass and user-consistency, as they always do with "
        "cluster-standalone or processes. A cluster with separate users begins at resp-kv cluster upgrade, "
        "and then shares for good.", ours=True, needs=CLUSTER)
cluster("cluster-autosave-users", YesNo(), "yes",
        "Save each change of users in the data folder at once, so that it outlasts a restart. It applies to "
        "shared users, and to those of a single node.", ours=True, needs=SAVED_USERS)
cluster("node-dc", Label(), "dc1", "Data centre of this node.", ours=True, needs=CLUSTER)
cluster("node-rack", Label(), "rack1",
        "Rack of this node; copies of a key go to different racks.", ours=True, needs=CLUSTER)
cluster("node-weight", Weight(), "1",
        "Share of the data that this node takes when it joins, relative to the others; KV.WEIGHT changes "
        "it.", ours=True, needs=CLUSTER)
cluster("node-server", Label(), "",
        "Name of the machine under this node; a machine holds one copy of a key, unless all nodes are on "
        "it. Empty: its address.", ours=True, needs=CLUSTER)
cluster("cluster-redirect", Enum("auto", "yes", "no"), "auto",
        "Whether to answer MOVED for a key of which CLUSTER SLOTS names another node, instead of serving it "
        "here with one hop more. auto: on cluster-client-port. yes: on all ports, except for reads after "
        "READONLY on an ordinary one. A node serves the key itself while its master is down or disagrees.",
        mutable=True, ours=True, needs=CLUSTER)
cluster("cluster-scan", Enum("auto", "all", "share"), "auto",
        "What SCAN, KEYS, DBSIZE and RANDOMKEY cover in a database that is spread over the nodes. all: the "
        "entire cluster, as plain clients expect. share: this node's slots, as cluster clients expect. auto: "
        "share on cluster-client-port and with cluster-redirect yes, otherwise all. PUBSUB counts "
        "subscribers by the same rule.", mutable=True, ours=True, needs=CLUSTER)
cluster("cluster-unknown-outcome", Enum("disconnect", "error"), "disconnect",
        "What a client gets if nobody knows whether its command was done, for example because no majority of "
        "the replicas answers any more. disconnect: as if its Redis had died, which every client and "
        "application is made for. error: the error TIMEOUT, which connections that have chosen levels and KV "
        "commands get anyway.",
        mutable=True, ours=True, needs=CLUSTER)
cluster("cluster-announce-ip", Label(), "",
        "Address that other nodes and clients are told; empty: the one of bind that leads to the seeds, and "
        "for a client the one that it came to.",
        mutable=True, needs=either(CLUSTER, SENTINEL))
cluster("cluster-announce-hostname", Label(), "", "Host name that clients are told.", mutable=True,
        needs=either(CLUSTER, CONSOLE, SENTINEL + HOST_NAMES))
cluster("cluster-announce-port", Integer(0, 65535), "0",
        "Client port that is told; 0: the real one.", mutable=True, per_process=True,
        needs=either(CLUSTER, SENTINEL))
cluster("cluster-announce-client-port", Integer(0, 65535), "0",
        "Port that is told in place of cluster-client-port; 0: the real one.", mutable=True, ours=True,
        per_process=True, needs=CLUSTER_CLIENTS)
cluster("cluster-announce-bus-port", Integer(0, 65535), "0",
        "Bus port that is told; 0: the real one.", mutable=True, per_process=True, needs=CLUSTER)
cluster("cluster-preferred-endpoint-type",
        Enum("ip", "hostname", "unknown-endpoint"), "ip",
        "What CLUSTER SLOTS and SHARDS name first.", mutable=True,
        needs=either(CLUSTER_CLIENTS, SENTINEL, REDIRECTS))
cluster("max-clock-drift", Integer(1, INT_MAX), "500",
        "Milliseconds by which another clock may be ahead before its writes are refused, and by which "
        "this one may be away from a majority's before the node goes by theirs.",
        ours=True, needs=ALWAYS)

sentinel = _group("Sentinel")
sentinel("sentinel-port", Integer(0, 65535), "0",
         "Port on which this node answers as a Redis Sentinel, on the addresses of `bind`; 0: none. 26379 is "
         "usual.", ours=True, needs=ALWAYS)
sentinel("sentinel-master", MasterNames(), "mymaster",
         "A name that Sentinel clients ask for. Its master is the leader of the database, by default of the "
         "first whole one.", ours=True, needs=SENTINEL)
sentinel("sentinel-requirepass", Password(), "",
         "Password of the Sentinel port, which shows no data; empty: none, and no SENTINEL FAILOVER.",
         mutable=True, ours=True, needs=given("sentinel-port"))
sentinel("sentinel-tls", YesNo(), "no",
         "Whether the Sentinel port speaks TLS, and names the master's tls-port.", ours=True, needs=SENTINEL)
sentinel("sentinel-announce-port", Integer(0, 65535), "0",
         "Sentinel port that clients of other Sentinels are told; 0: the real one.", ours=True,
         needs=given("sentinel-port") + CLUSTER)
sentinel("sentinel-read-port", Integer(0, 65535), "0",
         "Port on which this node acts as a read-only Redis replica, and which Sentinels name for it while "
         "it is a follower; 0: none.", ours=True, needs=ALWAYS)
sentinel("sentinel-announce-read-port", Integer(0, 65535), "0",
         "Port that is told in place of sentinel-read-port; 0: the real one.", ours=True,
         needs=given("sentinel-read-port") + CLUSTER)

copies = _group("Replication and consistency")
copies("replication-factor", Copies(), "3",
       "Copies of each key when the cluster is founded, in all or in each data centre; KV.REPLICATION "
       "changes them.", ours=True, needs=CLUSTER)
copies("read-consistency", Level(), "QUORUM",
       "Replicas that must answer a read, where no request, connection or user says otherwise.",
       mutable=True, ours=True, needs=CLUSTER)
copies("write-consistency", Level("ANY"), "QUORUM",
       "Replicas that must take a write before its OK; for ANY, a hint on any node will do.",
       mutable=True, ours=True, needs=CLUSTER)
copies("user-consistency", UserChoices(), "",
       "The levels of one user's connections, in the words of KV.CONSISTENCY; a line for each user. A name "
       "alone ends them.", mutable=True, ours=True, needs=CLUSTER)
copies("sloppy-quorum", Enum("yes", "no", "always"), "yes",
       "Whether a node without a copy may stand in for a replica that is down. yes: at levels below a "
       "majority, and after SLOPPY yes. always: also for a majority in a spread database, which both sides "
       "of a network split then serve.",
       mutable=True, ours=True, needs=CLUSTER)
copies("sloppy-whole-databases", YesNo(), "no",
       "Let fallbacks count in whole databases, too, at the levels that need a majority. With more nodes "
       "than copies, both sides of a network split then serve, and such a database is no longer one Redis.",
       mutable=True, ours=True, needs=WHOLE_FALLBACKS)
copies("lease-reads", YesNo(), "yes",
       "Let the leader or coordinator of a key answer its reads alone: docs/internals/replication.md.",
       mutable=True, ours=True, needs=CLUSTER)
copies("leader-affinity-rate", Integer(0, INT_MAX), "1000",
       "Commands a second that need other nodes, from which on one node may coordinate all its keys; "
       "0: never.", mutable=True, ours=True, needs=CLUSTER)
copies("hint-window", Integer(1, INT_MAX), "10800",
       "Seconds for which writes are kept for a replica that is down (hints); what it missed before "
       "is found by comparing replicas.", mutable=True, ours=True, needs=CLUSTER)
copies("hint-bytes-max", Memory(MIB), "1gb",
       "Bytes of hints that a node keeps for one other node.", mutable=True, ours=True, needs=CLUSTER)
copies("read-request-timeout", Integer(1, INT_MAX), "5000",
       "Milliseconds that a read waits for replicas.", mutable=True, ours=True, needs=CLUSTER)
copies("write-request-timeout", Integer(1, INT_MAX), "2000",
       "Milliseconds that a write waits for replicas; at least 500 for each MB that it carries.",
       mutable=True, ours=True, needs=CLUSTER)
copies("vector-clock-max-entries", Integer(1, 1000), "10",
       "Pairs that the vector clock of a key keeps; the oldest go first.", mutable=True, ours=True,
       needs=ALWAYS)
copies("siblings-max", Integer(1, 10_000), "100",
       "Concurrent versions of one key; a write that would add one more is refused.",
       mutable=True, ours=True, needs=ALWAYS)
copies("conflict-journal-max-len", Integer(0, LONG_MAX), "1000",
       "Overwritten concurrent versions that KV.CONFLICTS still shows.", ours=True, needs=CLUSTER)
copies("repair-rate-limit", OrAuto(Memory()), "auto",
       "Bytes a second that repair and moves may send and take in on this node; 0 is no limit. With `auto`, "
       "tables are copied without a limit, and single records at 8mb.",
       mutable=True, ours=True, needs=CLUSTER)
copies("repair-interval", Integer(1, INT_MAX), "600",
       "Seconds between two comparisons of the replicas of a partition.", mutable=True, ours=True,
       needs=CLUSTER)
