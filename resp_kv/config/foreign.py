"""Directives of Redis and Valkey that resp-kv does not have, so that their files start as they are.

Most of them tune how Redis does something that happens differently here, or not at all: they are
skipped, and the log names them once. Some promise what resp-kv would not keep, such as a replica of a
Redis. Those are refused, unless their value promises nothing.
"""

import os

# The second paragraph has what Redis 8 and Valkey have added, and the directives that they hide.
SKIPPED = frozenset(
    """
    active-defrag-cycle-max active-defrag-cycle-min
    active-defrag-ignore-bytes active-defrag-max-scan-fields active-defrag-threshold-lower
    active-defrag-threshold-upper active-expire-effort activedefrag activerehashing
    aof-load-truncated aof-rewrite-incremental-fsync aof-timestamp-enabled aof-use-rdb-preamble
    aof_rewrite_cpulist appenddirname appendfilename auto-aof-rewrite-min-size
    auto-aof-rewrite-percentage bgsave_cpulist bio_cpulist cluster-allow-pubsubshard-when-down
    cluster-allow-reads-when-down cluster-allow-replica-migration cluster-announce-human-nodename
    cluster-announce-tls-port cluster-config-file cluster-link-sendbuf-limit
    cluster-migration-barrier cluster-replica-no-failover cluster-replica-validity-factor
    cluster-require-full-coverage crash-log-enabled crash-memcheck-enabled disable-thp
    dynamic-hz enable-debug-command enable-module-command enable-protected-configs
    hll-sparse-max-bytes ignore-warnings io-threads io-threads-do-reads
    jemalloc-bg-thread lfu-decay-time lfu-log-factor list-compress-depth
    list-max-ziplist-entries list-max-ziplist-value
    locale-collate masterauth masteruser maxmemory-eviction-tenacity maxmemory-samples
    min-replicas-max-lag no-appendfsync-on-rewrite oom-score-adj oom-score-adj-values
    proc-title-template propagation-error-behavior rdb-del-sync-files rdb-save-incremental-fsync
    rdbchecksum rdbcompression repl-backlog-size repl-backlog-ttl repl-disable-tcp-nodelay
    repl-diskless-load repl-diskless-sync repl-diskless-sync-delay repl-diskless-sync-max-replicas
    repl-ping-replica-period repl-timeout replica-announce-ip replica-announce-port
    replica-announced replica-ignore-disk-write-errors replica-ignore-maxmemory
    replica-lazy-flush replica-priority replica-read-only replica-serve-stale-data
    sanitize-dump-payload server_cpulist
    set-proc-title shutdown-on-sigint shutdown-on-sigterm shutdown-timeout
    stop-writes-on-bgsave-error syslog-facility
    syslog-ident tls-session-cache-size tls-session-cache-timeout tls-session-caching

    active-defrag-cycle-us aof-disable-auto-gc aof-load-corrupt-tail-max-size aof-rewrite-cpulist
    array-slice-size array-sparse-kmax array-sparse-kmin availability-zone bgsave-cpulist bio-cpulist
    cluster-blacklist-ttl cluster-compatibility-sample-ratio cluster-config-save-behavior cluster-databases
    cluster-manual-failover-timeout cluster-message-gossip-perc cluster-ping-interval
    cluster-slot-migration-handoff-max-lag-bytes cluster-slot-migration-log-max-len
    cluster-slot-migration-max-archived-tasks cluster-slot-migration-sync-buffer-drain-timeout
    cluster-slot-migration-write-pause-timeout cluster-slot-stats-enabled commandlog-large-reply-max-len
    commandlog-large-request-max-len commandlog-reply-larger-than commandlog-request-larger-than
    debug-context dual-channel-replication-enabled enable-debug-assert events-per-io-thread
    extended-redis-compatibility hash-max-template-entries hash-min-template-entries hash-seed
    hide-user-data-from-log io-threads-always-active key-load-delay key-memory-histograms
    lazyexpire-nested-arbitrary-keys loading-process-events-interval-bytes log-timestamp-format lookahead
    lua-enable-deprecated-api lua-enable-insecure-api lua-replicate-commands max-new-connections-per-cycle
    max-new-tls-connections-per-cycle min-io-threads-avoid-copy-reply min-string-size-avoid-copy-reply
    min-string-size-avoid-copy-reply-threaded mptcp prefetch-batch-max-size primaryauth primaryuser
    rdb-key-save-delay rdb-version-check rdma-bind rdma-completion-vector rdma-rx-size repl-mptcp
    repl-rdb-channel replica-full-sync-buffer-limit server-cpulist slot-migration-max-failover-repl-bytes
    slowlog-entry-max-argc slowlog-entry-max-string-len stream-idmp-duration stream-idmp-maxsize
    tls-auto-reload-interval use-exit-on-panic vset-force-single-threaded-execution watchdog-period
    """.split()
)

# The packages of Redis 8 load these modules for everybody, whether or not they are used.
BUNDLED_MODULES = ("redisbloom.so", "redisearch.so", "redistimeseries.so", "rejson.so")
MODULE_DIRECTIVES = ("bf-", "cf-", "search-", "ts-chunk-", "ts-compaction-", "ts-duplicate-", "ts-encoding",
                     "ts-ignore-", "ts-num-", "ts-retention-")     # not all of ts-, a typing error for tls-

RENAMED = {
    "commandlog-execution-slower-than": "slowlog-log-slower-than",
    "commandlog-slow-execution-max-len": "slowlog-max-len",
    "lua-time-limit": "busy-reply-threshold",
    "hash-max-ziplist-entries": "hash-max-listpack-entries",
    "hash-max-ziplist-value": "hash-max-listpack-value",
    "zset-max-ziplist-entries": "zset-max-listpack-entries",
    "zset-max-ziplist-value": "zset-max-listpack-value",
    "list-max-ziplist-size": "list-max-listpack-size",
}

NO_REDIS_REPLICA = "resp-kv copies from no Redis; cluster-seeds names nodes that copy each other's data"
ONE_ADDRESS = "clients are told the address that cluster-announce-ip and cluster-announce-port give"

# name -> (the values that promise nothing, why any other is refused)
REFUSED = {
    "bind-source-addr": (("",), "connections to other nodes leave from the address that the system chooses"),
    "cluster-announce-client-ipv4": (("",), ONE_ADDRESS),
    "cluster-announce-client-ipv6": (("",), ONE_ADDRESS),
    "cluster-announce-client-tls-port": (("0",), ONE_ADDRESS),
    "gopher-enabled": (("no",), "the Gopher protocol is not served"),
    "import-mode": (("no",), "keys always expire"),
    "loadmodule": ((), "modules of Redis cannot be loaded"),
    "maxmemory-clients": (("0", "0%"), "maxclients and client-output-buffer-limit bound what clients take"),
    "min-replicas-to-write": (("0",), "write-consistency says how many replicas must take a write"),
    "rdma-port": (("0",), "clients connect by TCP or a Unix socket"),
    "rename-command": ((), "commands keep their names. Take the command away from users with an ACL rule "
                           "instead, as `ACL SETUSER default -flushall` does, and save the users "
                           "(docs/security.md)"),
    "replicaof": (("", "no one"), NO_REDIS_REPLICA),
    "socket-mark-id": (("0",), "sockets are not marked"),
    "supervised": (("no", "auto", "systemd"), "only systemd is told when the server is ready"),
    "syslog-enabled": (("no",), "log lines go to standard output or to logfile, not to syslog"),
    "tls-auth-clients-user": (("off",), "a certificate logs nobody in; clients send AUTH"),
    "tls-ciphersuites": (("",), "those of TLS 1.3 are chosen by OpenSSL; tls-ciphers has those of TLS 1.2"),
    "tls-replication": (("no",), "tls-cluster encrypts what nodes tell each other"),
    "unixsocketgroup": (("",), "the socket has the group of the server's process, or of a setgid folder"),
}


def refusal(setting) -> str | None:
    """Why the server must not start with this directive of Redis; None: it may be skipped.

    KeyError for a name that Redis does not know either.
    """
    name = setting.name.replace("slave", "replica")        # as it was called before Redis 5
    if name in SKIPPED or name.startswith(MODULE_DIRECTIVES) or is_bundled_module(setting):
        return None
    idle, why = REFUSED[name]
    return None if " ".join(setting.words).lower() in idle else why


def is_bundled_module(setting) -> bool:
    return setting.name == "loadmodule" and os.path.basename("".join(setting.words[:1])) in BUNDLED_MODULES
