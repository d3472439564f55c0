"""What the processes behind one port share, so that they are configured as one server (decision 0072)."""
