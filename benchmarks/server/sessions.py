"""What a session of ten fields takes as a hash, and as one JSON string: bytes of memory and disk.

    python -m benchmarks.server.sessions [--sessions N]

Each form gets a node of its own. Memory is what the process has grown by while all sessions are in the
memtable; disk is the size of the tables after SAVE.
"""

import argparse
import json
import random
from pathlib import Path

import hiredis

from benchmarks.server.load import expect
from benchmarks.server.servers import Server, free_port, resp_kv

AT_ONCE = 200
LIFE_S = 86_400


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--sessions", type=int, default=100_000)
    count = parser.parse_args().sessions
    print("| bytes a session | hash | JSON string | ratio |\n| --- | ---: | ---: | ---: |")
    for life_s, title in ((0, ""), (LIFE_S, ", with an expiry time")):
        hashes, strings = measure(as_hash, count, life_s), measure(as_string, count, life_s)
        for name, size in hashes.items():
            print(f"| {name}{title} | {size:.0f} | {strings[name]:.0f} | {size / strings[name]:.2f} |")


def session(draw):
    user, began = draw.randrange(10**7), 1_700_000_000 + draw.randrange(10**7)
    return {"user_id": user, "name": f"user{user}", "email": f"user{user}@example.org", "role": "member",
            "locale": draw.choice(("en", "de", "fr")), "csrf": draw.randbytes(16).hex(), "created": began,
            "seen": began + draw.randrange(3600), "visits": draw.randrange(100),
            "address": ".".join(map(str, draw.randbytes(4)))}


def as_hash(key, fields, life_s):
    """[(command, its reply), ...]"""
    stored = ("HSET", key, *[word for pair in fields.items() for word in pair]), b":10\r\n"
    return [stored, (("EXPIRE", key, life_s), b":1\r\n")] if life_s else [stored]


def as_string(key, fields, life_s):
    text = json.dumps(fields, separators=(",", ":"))
    return [(("SET", key, text, *(("EX", life_s) if life_s else ())), b"+OK\r\n")]


def measure(form, count, life_s):
    draw = random.Random(1)
    with Server("resp-kv", resp_kv(), free_port()) as server, server.connect() as sock:
        empty_bytes = server.rss_bytes()
        for at in range(0, count, AT_ONCE):
            steps = [step for _ in range(min(AT_ONCE, count - at))
                     for step in form(f"session:{draw.randbytes(16).hex()}", session(draw), life_s)]
            sock.sendall(b"".join([hiredis.pack_command(words) for words, _ in steps]))
            expect(sock, b"".join([reply for _, reply in steps]))
        memory_bytes = server.rss_bytes() - empty_bytes
        server.ask("SAVE")
        tables = Path(server.directory, "checkpoint").rglob("*.sst")
        return {"memory": memory_bytes / count, "disk": sum(table.stat().st_size for table in tables) / count}


if __name__ == "__main__":
    main()
