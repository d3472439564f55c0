"""How much memory a node may have, and keeping it within that."""
