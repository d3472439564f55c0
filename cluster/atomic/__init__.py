"""Commands that read and then write, as their coordinator runs them."""
