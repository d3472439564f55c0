"""Sends a write to another data centre once, where one replica passes it on to the others."""
