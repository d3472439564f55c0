"""How many keys there are, and where: found once, and kept up to date from the keys that are written."""
