"""Who may answer reads alone, and of which keys."""
