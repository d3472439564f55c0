EXTRA_MS: int
