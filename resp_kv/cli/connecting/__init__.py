"""What all tools share when they connect to a node: the login, TLS, its port, and why it has failed."""
