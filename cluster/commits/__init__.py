"""The commit log of each partition: one leader puts commands that read and then write in order."""
