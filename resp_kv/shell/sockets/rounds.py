"""Which of the clients with unsent replies a tick looks at, to see whether they are too slow.

The limit is given in seconds, so one look a second is enough. Thousands of clients at every tick would
hold up the loop for milliseconds.
"""

CLIENTS_MIN = 100              # so few are all looked at by every tick


class Rounds:
    """Goes through `clients`, a dict of them by id, again and again."""

    def __init__(self, clients):
        self.clients = clients
        self.left = []
        self.size = 0

    def next_clients(self, ticks_a_second):
        if not self.left:
            self.left = list(self.clients)
            self.size = len(self.left)
        count = max(CLIENTS_MIN, self.size // ticks_a_second + 1)
        due = self.left[-count:]
        del self.left[-count:]
        return [self.clients[number] for number in due if number in self.clients]
