"""HOTKEYS: which keys and partitions take the most calls, time and bytes (decision 0087)."""
