"""Commands that read the keys of many nodes or of a whole database."""
