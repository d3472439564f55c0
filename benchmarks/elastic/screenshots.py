"""Takes the pictures of the console that the README and the manual show.

    python -m benchmarks.elastic.screenshots [--seconds 300] [--to docs]

Three nodes serve a light load whose rate swings slowly, until the charts are full. Then one node is killed,
and comes back without its data, under a rate limit that makes the refill last. It needs chromium. Use a quiet
machine, since the pictures show latencies.
"""

import argparse
import itertools
import math
import random
import shutil
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import redis
from playwright.sync_api import Page, sync_playwright

from tests.e2e.cluster import Cluster
from tests.e2e.two_servers import free_port

WIDTH, MARGIN = 1150, 12
KEYS, VALUE_BYTES, BATCH = 20_000, 2000, 500
TURNS_A_SECOND = 60
PATIENCE_MS = 120_000


def fill(node: Any) -> None:
    pipe = node.client().pipeline(transaction=False)
    for number in range(KEYS):
        pipe.set(f"page:{number}", random.randbytes(VALUE_BYTES))
        if number % BATCH == BATCH - 1:
            pipe.execute()


def make_load(node: Any, has_to_stop: threading.Event) -> None:
    pages, queue = node.client(), node.client(db=1)
    for turn in itertools.count():
        swing = 1 + 0.3 * math.sin(time.monotonic() / 15)
        if has_to_stop.wait(1 / (TURNS_A_SECOND * swing)):
            return
        with suppress(redis.RedisError):   # the node that is killed may lead
            pages.get(f"page:{random.randrange(KEYS)}")
            pages.set(f"session:{random.randrange(1000)}", turn, ex=600)
            queue.rpush("jobs", turn)
            queue.lpop("jobs")


def save(page: Page, last_section: str, path: Path) -> None:
    box = page.locator(last_section).bounding_box()
    assert box is not None
    page.screenshot(path=path, full_page=True,
                    clip={"x": 0, "y": 0, "width": WIDTH, "height": box["y"] + box["height"] + MARGIN})
    print(path, page.locator("#verdict").inner_text(), page.locator("#transfers").inner_text(), flush=True)


def take_pictures(cluster: Any, page: Page, folder: Path) -> None:
    page.get_by_text("healthy").wait_for()
    page.locator("#databases tr").first.wait_for()
    save(page, "#leaders", folder / "console.png")
    cluster.kill(2)
    page.locator("#databases").get_by_text("writes behind").first.wait_for()
    page.wait_for_timeout(4000)
    save(page, "#leaders", folder / "console-node-down.png")
    shutil.rmtree(cluster[2].data)
    cluster[2].start("--repair-rate-limit", "2mb")
    page.wait_for_function("() => document.querySelector('#transfers progress')?.value > 0.3")
    save(page, "section[aria-labelledby=h-nodes]", folder / "console-transfer.png")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.elastic.screenshots", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=300, help="of load before the first picture")
    parser.add_argument("--to", type=Path, default=Path("docs"), metavar="FOLDER")
    options, port, has_to_stop = parser.parse_args(), free_port(), threading.Event()
    with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), start=False) as cluster:
        cluster[0].options += ("--console-port", str(port))
        for node in cluster.nodes:
            node.start(wait=False)
        cluster.wait_for("ok")
        fill(cluster[1])
        load = threading.Thread(target=make_load, args=(cluster[0], has_to_stop), daemon=True)
        load.start()
        time.sleep(options.seconds)
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=shutil.which("chromium"),
                                                 args=["--no-sandbox"])
            page = browser.new_page(viewport={"width": WIDTH, "height": 900}, color_scheme="dark",
                                    bypass_csp=True)
            page.set_default_timeout(PATIENCE_MS)
            page.goto(f"http://127.0.0.1:{port}/")
            take_pictures(cluster, page, options.to)
        has_to_stop.set()
        load.join()


if __name__ == "__main__":
    main()
