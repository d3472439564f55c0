"""Long commands in portions: other clients go first between two of them (commands/table.py)."""

UNTIL_WOKEN = -1                     # a pause that ends when the client is put into `traffic.woken`


def portions(items, size):
    """`items` in lists of at most `size`."""
    for at in range(0, len(items), size):
        yield items[at:at + size]


def run_to_end(row, client, args):
    """What the handler of a row answers, without pauses: where nothing else may run in between."""
    node = client.node
    value = node.observers.run(client, row, args) if node.traffic.observed else row.handler(client, args)
    if row.is_generator:
        value = last(value)
    if node.traffic.awaited and row.is_write:
        node.waiting.wrote(client, row, args)
    return value


def last(steps):
    while True:
        try:
            next(steps)
        except StopIteration as stop:
            return stop.value
