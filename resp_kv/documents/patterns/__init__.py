"""The regular expressions of filters, which mean what they do in Rust's regex crate, as in Redis.

The crate itself says which characters a class has (classes.py). It does not get the whole pattern: it would
repeat the UTF-8 automaton of a class for each count of `{1,200}`, which takes tens of megabytes, and its work
cannot be charged to a Budget. Here a class is one instruction (syntax.py, automaton.pyx).
"""
