"""Takes the pictures of the console that the README and the manual show.

    python -m benchmarks.elastic.screenshots [--seconds 300] [--to docs]

Three nodes serve thousands of commands a second, at a rate that swings slowly, until the charts are full. A
few keys are much hotter than the rest. Then one node is killed, and comes back without its data, under a rate
limit that makes the refill last. It needs chromium and pngquant. Use a quiet machine, since the pictures show
latencies.
"""

import argparse
import math
import random
import shutil
import subprocess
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

WIDTH, MARGIN = 1200, 12
KEYS, VALUE_BYTES, BATCH = 20_000, 2000, 500
COMMANDS_A_SECOND = 3000           # at the first node; each of the others gets half as many
PIPELINED = 20
PATIENCE_MS = 120_000


def fill(node: Any) -> None:
    pipe = node.client().pipeline(transaction=False)
    for number in range(KEYS):
        pipe.set(f"page:{number}", random.randbytes(VALUE_BYTES))
        if number % BATCH == BATCH - 1:
            pipe.execute()


def make_load(node: Any, rate: float, has_to_stop: threading.Event) -> None:
    pages, queue = node.client(), node.client(db=1)
    due = time.monotonic()
    while not has_to_stop.wait(due - time.monotonic()):
        swing = 1 + 0.3 * math.sin(due / 15)
        due = max(due + (PIPELINED + 2) / (rate * swing), time.monotonic() - 1)
        with suppress(redis.RedisError):   # the node that is killed may lead
            read_pages(pages.pipeline(transaction=False))
            queue.pipeline(transaction=False).rpush("jobs", "mail").lpop("jobs").execute()


def read_pages(pipe: Any) -> None:
    """Page N is read about 1/N times as often as the first."""
    pipe.set(f"session:{random.randrange(1000)}", "token", ex=600)
    for _ in range(PIPELINED - 1):
        pipe.get(f"page:{int(KEYS ** random.random())}")
    pipe.execute()


def save(page: Page, last_element: str, path: Path) -> None:
    box = page.locator(last_element).bounding_box()
    assert box is not None
    page.screenshot(path=path, full_page=True,
                    clip={"x": 0, "y": 0, "width": WIDTH, "height": box["y"] + box["height"] + MARGIN})
    subprocess.run(["pngquant", "--force", "--nofs", "--strip", "--output", path, "128", path], check=True)
    print(path, page.locator("#verdict").inner_text(), page.locator("#transfers").inner_text(), flush=True)


def take_pictures(cluster: Any, page: Page, folder: Path) -> None:
    page.get_by_text("healthy").wait_for()
    page.locator("#hot-keys td").first.wait_for()
    page.wait_for_timeout(6000)            # the nodes count hot keys only since the page has been open
    save(page, "#hot-keys", folder / "console.png")
    cluster.kill(2)
    page.locator("#databases").get_by_text("writes behind").first.wait_for()
    page.wait_for_timeout(4000)
    save(page, "#hot-keys", folder / "console-node-down.png")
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
        rates = COMMANDS_A_SECOND, COMMANDS_A_SECOND / 2, COMMANDS_A_SECOND / 2
        loads = [threading.Thread(target=make_load, args=(node, rate, has_to_stop), daemon=True)
                 for node, rate in zip(cluster.nodes, rates, strict=True)]
        for load in loads:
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
        for load in loads:
            load.join()


if __name__ == "__main__":
    main()
