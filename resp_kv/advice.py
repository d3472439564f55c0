"""Advice that error replies, the log and the tools give in the same words.

A spread database refuses keys of several slots at a low level or before an upgrade, and the error says which.
For a client that must stay so, the remedies come in the order of their cost. A whole database takes a change
of the URL, hash tags take a change of the application, and the standalone mode takes a new cluster.
"""

CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot"
STANDALONE = "start a new cluster with cluster-standalone yes (resp-kv local --standalone)"
WITHOUT_MULTI = "Commands that need not be atomic work without MULTI: pipeline(transaction=False) in redis-py"
LARGE_TRANSACTION = ("commands that need not be atomic work without MULTI, as with redis-py's "
                     "pipeline(transaction=False), and the others in a whole database, such as database 1")
HASH_TAG = "keys with one hash tag, such as {name}:a and {name}:b, are used together at less cost"


def cross_slot_remedies(whole_database: int | None) -> str:
    """Return one line of advice. `whole_database` is one that the client can select, or None."""
    if whole_database is None:
        return f"Give the keys one {{tag}}, or {STANDALONE}"
    return (f"Use a whole database, such as redis://HOST:PORT/{whole_database}, where any keys work "
            f"together. Or give the keys one {{tag}}. If the client cannot choose a database, {STANDALONE}")


def about_old_dump(path: str) -> str:
    """Return one line about a file that a backup script would copy after BGSAVE."""
    return (f"SAVE and BGSAVE are refused while {path} exists: resp-kv never writes that file, so a copy of "
            "it is no backup. Move it out of the data folder, and take backups with `resp-kv backup`, "
            "`resp-kv export` or `redis-cli --rdb` (docs/backup.md)")
