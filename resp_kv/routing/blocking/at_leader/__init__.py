"""Blocked clients of a whole database, which wait at its leader."""
