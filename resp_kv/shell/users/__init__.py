"""The files in which a node keeps the users that it shares with the others."""
