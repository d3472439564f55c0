"""JSON as the JSON.* commands see it: compact text, the values in it, and the paths that select them.

A document is never held as a tree. Its stored text is compact and canonical (text.py), so a value is a range
of bytes (values.pyx), a read is a slice, and a change is a splice (splices.pyx).
"""
