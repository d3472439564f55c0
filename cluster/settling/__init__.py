"""Which versions are settled, so that a read without the commit log may show them."""
