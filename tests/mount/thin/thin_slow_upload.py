#!/usr/bin/env python3
# flags: waits
# While a write arrives slowly, the gateway keeps sending signs of life. The client's pings cannot
# cause them, because they wait behind that write.
from proxies import Proxy, relay
from thin import *

LINES = (b"x" * 999 + b"\n") * 1000
PONG = b"\x8a\x00"
uploaded_len, signs = 0, []


def trickle(server, data):
    global uploaded_len
    server.sendall(data)
    uploaded_len += len(data)
    # No other request is this long, so no response is due.
    is_slow = uploaded_len > 50000 and len(signs) < 3
    if is_slow and select.select([server], [], [], 0.25)[0]:
        signs.append(server.recv(len(PONG)))


gateway_options()
with (Broker(), Beside("http", "--data", DATA, "--tokens", TOKENS, mount=None) as gateway,
      Proxy(lambda client: relay(client, gateway.port, upload=trickle)) as proxy):
    make_topic("t")
    run(TOPICFS, "file", *client_options(f"http://127.0.0.1:{proxy.port}"), "write", "topics/t/0",
        stdin=LINES, limit_s=60)
    assert_eq([PONG] * 3, signs)
    assert read("t/0") == LINES
