"""Directives: their kinds, defaults and meaning, and the files that hold them."""
