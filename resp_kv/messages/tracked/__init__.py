"""The tables by which tracking.py finds the clients that a write concerns, and visits no others."""
