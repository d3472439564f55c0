"""Records that nobody can read any more: how to recognize them, and which tables hold many."""
