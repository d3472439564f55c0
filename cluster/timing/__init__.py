"""How far away the members are, and how long this node therefore waits for them."""
