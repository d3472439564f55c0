"""Requests under way are found by their number."""


def test_thousands_under_way_each_get_their_own_answer(nodes):
    """More than there are places for those that are found without a hash."""
    for number in range(3):
        nodes.write(0, b"%d" % number, b"%d" % number)
    reads = [nodes.read(1, b"%d" % (number % 3), run=False) for number in range(4500)]
    requests = nodes[1].coordinator.requests
    assert requests.under_way == len(requests.pending) == 4500
    nodes.run()
    assert [read.request.value for read in reads] == [b"0", b"1", b"2"] * 1500
    assert requests.under_way == len(requests.pending) == 0
