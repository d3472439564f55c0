"""Which keys of a cache are deleted when a node's disk nears its bound, and how fast clients may write."""
