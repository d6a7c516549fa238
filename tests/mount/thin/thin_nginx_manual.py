#!/usr/bin/env python3
# flags: slow waits
# With each of the manual's nginx configurations, commands work although one gateway's host is dead.
# With TLS, nginx sends no login to a gateway that it cannot verify.
import socket

import nginx
from thin import *


def list_topics(url, status=0):
    return run(TOPICFS, "file", "--url", url, "--ca-file", "certs/ca.pem", "--token-file",
               token_file(), "ls", "topics", status=status, cwd=CASE_DIR)


def check_commands(url):
    """nginx starts with each gateway in turn."""
    for _ in range(2):
        assert b"t" in list_topics(url).split()


def gateway(*options):
    return Beside("http", "--data", DATA, "--tokens", TOKENS, *options, mount=None)


gateway_options(hosts="gateways.internal")
nginx.make_certificates()
# Like a host without power, a listener with a full backlog does not answer.
with (socket.create_server(("127.0.0.1", 0), backlog=0) as dead,
      socket.create_connection(dead.getsockname()), Broker()):
    make_topic("t")
    dead_port = dead.getsockname()[1]
    with gateway() as plain, nginx.proxy(dead_port, plain.port) as port:
        check_commands(f"http://127.0.0.1:{port}")
    with (gateway("--tls-cert", "certs/gateway2.pem", "--tls-key", "certs/gateway2.key") as secure,
          nginx.tls_proxy(dead_port, secure.port) as port):
        check_commands(f"https://127.0.0.1:{port}")
    with Gateway() as stranger, nginx.tls_proxy(stranger.port, stranger.port) as port:
        list_topics(f"https://127.0.0.1:{port}", status=1)
