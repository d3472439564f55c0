"""Noticing that keys expire, in order to count and announce it. Reads do not depend on this."""
