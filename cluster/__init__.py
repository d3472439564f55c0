"""The Dynamo part of resp-kv: placement, versions, quorums and repair."""
