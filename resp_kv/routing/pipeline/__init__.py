"""The replies that a connection owes, and the commands that it sends together."""
