"""The name of the record of an `import --follow`, which the tool writes, and INFO and `status` look for."""

PREFIX = b"resp-kv-follow:"
RECORD = PREFIX + b"{state}:record"
HELD_DEADLINES = "the nearest expiry times are held, so TTL shows them more than 2,000 years away"
