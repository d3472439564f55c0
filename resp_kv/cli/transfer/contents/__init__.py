"""A collection as a sequence of items (rdb/content.py): decoded from payloads and replies, and compared."""
