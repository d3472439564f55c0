"""A node as a Redis Sentinel: which member clients are sent to, and the commands that tell them."""
