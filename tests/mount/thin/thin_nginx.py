#!/usr/bin/env python3
# flags: slow waits timeout=150
# Thin clients work behind nginx. Each stays on one gateway, and pings keep an idle connection open
# for longer than nginx's default timeout of 60 s.
import time

import files_wire as w
from nginx import proxy
from quotas import *
from thin_wire import Channel, WebSocket
from web import *

LINES = (b"x" * 999 + b"\n") * 1000

prepare_users()
with Broker(), Web("--tokens", TOKENS) as first, contextlib.ExitStack() as stack:
    make_topic("t")
    with Web("--tokens", TOKENS) as second:
        port = stack.enter_context(proxy(first.port, second.port))
        staying, leaving = (stack.enter_context(WebSocket(port, "0")) for _ in range(2))
        readers = [Channel(staying) for _ in range(4)]
        for reader in readers:
            reader.ask(w.OPEN, "topics/t/0")
    assert_eq(1001, leaving.await_end())
    for _ in range(2):
        with WebSocket(port, "0") as via:
            Channel(via).ask(w.PUT, "topics/t/0", LINES, flags=os.O_WRONLY | os.O_APPEND)
    end = time.monotonic() + 70
    while time.monotonic() < end:
        staying.step()
    for reader in readers:
        assert reader.ask(w.READ, size=len(LINES)).data == LINES
