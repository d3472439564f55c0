"""Directives of Redis that resp-kv does not have, so that a redis.conf starts as it is.

Most of them tune how Redis does something that happens differently here, or not at all: they are
skipped, and the log names them once. Some promise what resp-kv would not keep, such as a replica of a
Redis. Those are refused, unless their value promises nothing.
"""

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
    """.split()
)

RENAMED = {
    "lua-time-limit": "busy-reply-threshold",
    "hash-max-ziplist-entries": "hash-max-listpack-entries",
    "hash-max-ziplist-value": "hash-max-listpack-value",
    "zset-max-ziplist-entries": "zset-max-listpack-entries",
    "zset-max-ziplist-value": "zset-max-listpack-value",
    "list-max-ziplist-size": "list-max-listpack-size",
}

NO_REDIS_REPLICA = "resp-kv copies from no Redis; cluster-seeds names nodes that copy each other's data"

# name -> (the values that promise nothing, why any other is refused)
REFUSED = {
    "bind-source-addr": (("",), "connections to other nodes leave from the address that the system chooses"),
    "loadmodule": ((), "modules of Redis cannot be loaded"),
    "maxmemory-clients": (("0", "0%"), "maxclients and client-output-buffer-limit bound what clients take"),
    "min-replicas-to-write": (("0",), "write-consistency says how many replicas must take a write"),
    "rename-command": ((), "commands keep their names, and none can be switched off"),
    "replicaof": ((), NO_REDIS_REPLICA),
    "socket-mark-id": (("0",), "sockets are not marked"),
    "supervised": (("no", "auto"), "systemd is not told when the server is ready; take Type=exec"),
    "syslog-enabled": (("no",), "log lines go to standard output or to logfile, not to syslog"),
    "tls-ciphersuites": (("",), "those of TLS 1.3 are chosen by OpenSSL; tls-ciphers has those of TLS 1.2"),
    "tls-replication": (("no",), "tls-cluster encrypts what nodes tell each other"),
}


def refusal(setting) -> str | None:
    """Why the server must not start with this directive of Redis; None: it may be skipped.

    KeyError for a name that Redis does not know either.
    """
    name = setting.name.replace("slave", "replica")        # as it was called before Redis 5
    if name in SKIPPED:
        return None
    idle, why = REFUSED[name]
    return None if " ".join(setting.words).lower() in idle else why
