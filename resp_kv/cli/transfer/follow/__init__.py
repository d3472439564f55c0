"""`resp-kv import --follow`: a replica of a running Redis that writes into resp-kv until the switch."""
