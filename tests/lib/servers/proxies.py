"""Stand-ins for the proxies between a thin client and its gateway. All listen on loopback.

    with Proxy(lambda client: relay(client, gateway.port)) as proxy:
        ...                            # clients connect to proxy.port
        proxy.switch(respond("403 Forbidden"))
"""
import contextlib
import select
import socket
import ssl
import threading


class Proxy:
    """Calls serve(socket) in a thread for each connection."""

    def __init__(self, serve, host="127.0.0.1", port=0):
        self.serve, self.clients = serve, []
        self.lock = threading.Lock()
        self.listener = socket.create_server((host, port))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                with self.lock:
                    # TLS takes over the socket that it is given.
                    self.clients.append(client.dup())
                    threading.Thread(target=self._run, args=(self.serve, client, self.clients[-1]),
                                     daemon=True).start()

    @staticmethod
    def _run(serve, client, copy):
        with client, contextlib.suppress(OSError):
            serve(client)
        with contextlib.suppress(OSError):
            copy.shutdown(socket.SHUT_RDWR)

    def switch(self, serve):
        """Cuts all connections, and serves new ones in another way."""
        with self.lock:
            self.serve, clients, self.clients = serve, self.clients, []
        for client in clients:
            with client, contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.switch(None)


def read_head(client):
    head = b""
    while not head.endswith(b"\r\n\r\n") and (byte := client.recv(1)):
        head += byte
    return head


def tls_server(client, certificate):
    """`certificate` is the path of the .pem and .key files, without the suffix."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate + ".pem", certificate + ".key")
    return context.wrap_socket(client, server_side=True)


def relay(client, port, start=b"", upload=socket.socket.sendall):
    """Sends `start` to the port, and then copies both ways. upload(socket, bytes) sends there."""
    with socket.create_connection(("127.0.0.1", port)) as server:
        server.sendall(start)
        while True:
            for side in select.select([client, server], [], [])[0]:
                # This size takes a whole TLS record, so select() misses nothing.
                if not (data := side.recv(16384)):
                    return
                if side is client:
                    upload(server, data)
                else:
                    client.sendall(data)


def respond(status, rest="Content-Length: 0\r\n\r\n"):
    """Returns a function that answers a request with this status, followed by `rest`."""
    def serve(client):
        read_head(client)
        client.sendall(f"HTTP/1.1 {status}\r\n{rest}".encode())
    return serve
