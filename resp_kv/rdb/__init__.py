"""Redis's RDB format, for DUMP, RESTORE, SYNC, `export` and `import`."""
