"""Reads and writes by quorum: the coordinator."""
