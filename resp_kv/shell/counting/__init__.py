"""How many keys there are: counted once, and then kept up to date from the keys that are written."""
