"""What travels between nodes, who can be asked now, and how fast."""
