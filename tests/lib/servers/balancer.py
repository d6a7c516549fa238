"""A load balancer for the tests of thin clients' sessions. It cuts connections on request."""
import contextlib
import select
import socket

from proxies import Proxy


class Balancer(Proxy):
    """Sends all connections to one of the gateways, and moves on to the next one at each cut."""

    def __init__(self, gateways):
        self.gateways, self.turn = list(gateways), 0
        self.abandoned = []  # connections whose end the gateway has not been told
        self.abandons = self.drops_responses = False
        self.dropped_len = 0
        super().__init__(self._relay)
        self.url = f"https://127.0.0.1:{self.port}"

    def _relay(self, client):
        turn = self.turn
        server = socket.create_connection(("127.0.0.1", self.gateways[turn].port))
        with contextlib.suppress(OSError):
            while data := (side := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                if side is server and self.drops_responses and turn == self.turn:
                    self.dropped_len += len(data)
                else:
                    (server if side is client else client).sendall(data)
        if self.abandons:
            self.abandoned.append(server)
        else:
            server.close()

    def cut(self):
        self.turn = (self.turn + 1) % len(self.gateways)
        self.switch(self._relay)
        self.drops_responses, self.dropped_len = False, 0

    def go_down(self):
        """Until the next cut, it closes every connection."""
        self.switch(lambda client: None)
