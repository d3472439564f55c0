"""Commands on JSON documents, as Redis 8 has them. resp_kv/documents has the text and the paths."""
