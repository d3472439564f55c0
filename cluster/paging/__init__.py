"""Trees that are larger than memory: their directory, their cache, and the records behind them."""
