EXTRA_MS: int
SEEN_MS: int
