"""`python -m tests.e2e.protocol_4 serve ...`: today's server, held to version 4 of the bus protocol.

It greets as that version did, and sends nothing that came later. It would still understand such frames, so a
test has to watch the wire for them.
"""

import json

from resp_kv.__main__ import main
from resp_kv.shell.cluster import handshake


def hello(greeting):
    return "H", json.dumps({"protocol": 4, "nonce": greeting.nonce.decode()}).encode()


def read_hello(body):
    words = json.loads(body)
    if words["protocol"] != 4:
        raise handshake.Refusal(f"bus protocol {words['protocol']} is spoken there, 4 here")
    return words["nonce"].encode(), 4


if __name__ == "__main__":
    handshake.Greeting.hello, handshake.read_hello = hello, read_hello
    main()
