"""One set of users on all nodes of a cluster: their files, and what nodes tell each other."""
