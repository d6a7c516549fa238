#!/usr/bin/env python3
# flags: slow
# A page of another origin cannot use the route of thin clients, even if its request gets a valid
# login, here from a proxy. If the proxy hides the origin, the same page works. That also checks the
# gateway against Chromium's implementation of WebSocket.
import http.server
import threading

import files_wire as w
from browser import Browser
from nginx import proxy
from quotas import *
from thin_wire import PROTOCOL
from web import *

LOGIN = 'proxy_set_header Authorization "Bearer 0";'
LINE = b"x" * 200000 + b"\n"
# Opens a channel, sends the requests, and closes after it has received more than `cnt` bytes.
SCRIPT = """
const [port, protocol, requests, cnt, done] = arguments;
const socket = new WebSocket(`ws://127.0.0.1:${port}/api/v1/files`, protocol);
let received = 0;
socket.onopen = () => {
  socket.send(new Uint8Array([0, 1, 0, 0, 0]));
  const bytes = requests.match(/../g).map((hex) => parseInt(hex, 16));
  socket.send(new Uint8Array([1, 1, 0, 0, 0].concat(bytes)));
};
socket.onmessage = (event) => (received += event.data.size) > cnt && socket.close();
socket.onclose = (event) => done(event.code);
"""


class Site(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"<!doctype html><title>Another site</title>")


def connect(port):
    requests = (w.request(w.PUT, "topics/t/0", LINE, os.O_WRONLY | os.O_APPEND, process=1)
                + w.request(w.GET, "topics/t/0", process=1))
    return page.js_async(SCRIPT, port, PROTOCOL, requests.hex(), len(LINE))


prepare_users()
site = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Site)
threading.Thread(target=site.serve_forever, daemon=True).start()
with Broker(), Web("--tokens", TOKENS) as web, Browser(site.server_port) as page:
    make_topic("t")
    page.go()
    assert_eq(1006, connect(web.port))
    with proxy(web.port, more=LOGIN) as proxy_port:
        assert_eq(1006, connect(proxy_port))
        wait_until(lambda: '" 403 ' in text_of(CASE_DIR + "/nginx-access"))
    assert "WebSocket" in str(page.complaints())
    assert_eq(b"", read("t/0"))
    with proxy(web.port, more=LOGIN + 'proxy_set_header Origin "";') as proxy_port:
        assert_eq(1000, connect(proxy_port))
    assert read("t/0") == LINE
