"""Commands at the leader: what they see, their locks, and how their writes are committed."""
