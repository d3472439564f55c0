"""Running a command at the leader of its keys."""
