"""What to tell somebody whose application uses keys of several slots in a spread database.

The CROSSSLOT error, the log and the tools all name the remedies in the order of their cost. A whole database
takes a change of the URL, hash tags take a change of the application, and the standalone mode takes a new
cluster.
"""

CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot"
STANDALONE = "start a new cluster with cluster-standalone yes (resp-kv local --standalone)"
WITHOUT_MULTI = "Commands that need not be atomic work without MULTI: pipeline(transaction=False) in redis-py"


def cross_slot_remedies(whole_database: int | None, address: str = "HOST:PORT") -> str:
    """Return one line of advice. `whole_database` is one that the client can select, or None."""
    if whole_database is None:
        return f"Give the keys one {{tag}}, or {STANDALONE}"
    return (f"Use a whole database, such as redis://{address}/{whole_database}, where any keys work "
            f"together. Or give the keys one {{tag}}. If the client cannot choose a database, {STANDALONE}")
