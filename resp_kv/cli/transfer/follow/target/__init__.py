"""Writing to the target so that nothing is applied twice or skipped, and nothing expires too early."""
