"""A small S3 server and a fault-injecting proxy, on loopback, for tests and benchmarks.

    with S3Server() as server, Proxy(server.port) as proxy:
        proxy.inject("PUT", "lose", "503")
        ...  # use proxy.endpoint with KEY and SECRET
"""
import base64
import collections
import contextlib
import datetime
import hashlib
import hmac
import http.client
import http.server
import re
import threading
import urllib.parse
from xml.sax.saxutils import escape

BUCKET, KEY, SECRET = "logs", "testkey", "testsecret123"
SSE, SSE_KEY = "x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id"


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


def signature(secret, method, target, headers, region):
    """Signature Version 4. headers has the signed headers, with lowercase names."""
    path, _, query = target.partition("?")
    pairs = sorted((quote(k), quote(v)) for k, v in urllib.parse.parse_qsl(query, True))
    names = sorted(headers)
    canonical = [method, quote(urllib.parse.unquote(path), "/"), "&".join(map("=".join, pairs)),
                 *(f"{n}:{headers[n]}" for n in names), "", ";".join(names),
                 headers["x-amz-content-sha256"]]
    scope = [headers["x-amz-date"][:8], region, "s3", "aws4_request"]
    text = ["AWS4-HMAC-SHA256", headers["x-amz-date"], "/".join(scope),
            hashlib.sha256("\n".join(canonical).encode()).hexdigest()]
    key = f"AWS4{secret}".encode()
    for step in (*scope, "\n".join(text)):
        key = hmac.digest(key, step.encode(), "sha256")
    return key.hex()


def error(status, code, more=""):
    return status, {}, f"<Error><Code>{code}</Code>{more}</Error>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        response = self.server.respond(self, body) if len(body) == length else None
        if not response:
            self.close_connection = True
            return
        status, headers, body = response
        headers = {"Content-Length": len(body)} | headers
        self.close_connection = int(headers["Content-Length"]) != len(body)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_DELETE = serve

    def handle(self):
        with contextlib.suppress(OSError):  # The client has cancelled or died.
            super().handle()

    def log_message(self, *args):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.port = self.server_address[1]
        self.endpoint = f"http{'s' if tls else ''}://127.0.0.1:{self.port}"
        self.connections = 0
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def verify_request(self, request, client_address):
        self.connections += 1
        return True

    def __exit__(self, *args):
        self.shutdown()
        self.server_close()


class S3Server(Server):
    """Has one bucket, in memory, and checks every signature and hash."""

    def __init__(self, tls=None):
        self.objects = {}
        self.users = {KEY: (SECRET, None)}  # the secret and the session token
        self.region, self.skew_s, self.page = "us-east-1", 0, 1000
        self.is_versioned = False  # a DELETE reports a delete marker
        self.encryption = {}  # the algorithm and the KMS key that each PUT has asked for
        super().__init__(tls)

    def rejection(self, request, body):
        headers = request.headers
        key, region, names, signed = re.fullmatch(
            r"AWS4-HMAC-SHA256 Credential=(.+)/\d{8}/(.+)/s3/aws4_request, ?"
            r"SignedHeaders=(.+), ?Signature=(.+)", headers["Authorization"]).groups()
        sent = datetime.datetime.strptime(headers["x-amz-date"], "%Y%m%dT%H%M%S%z")
        covered = {name: headers[name] for name in names.split(";")}
        required = {h.lower() for h in headers if re.match(r"(?i)host$|content-type$|x-amz-", h)}
        if region != self.region:
            return error(400, "AuthorizationHeaderMalformed", f"<Region>{self.region}</Region>")
        if abs((datetime.datetime.now(datetime.UTC) - sent).total_seconds() + self.skew_s) > 900:
            return error(403, "RequestTimeTooSkewed")
        if key not in self.users:
            return error(403, "InvalidAccessKeyId")
        secret, token = self.users[key]
        if required - set(covered) or signed != signature(secret, request.command, request.path,
                                                          covered, region):
            return error(403, "SignatureDoesNotMatch")
        if headers["x-amz-security-token"] != token:
            return error(400, "ExpiredToken")
        md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
        if headers["x-amz-content-sha256"] != hashlib.sha256(body).hexdigest() or (
                request.command == "PUT" and headers["Content-MD5"] != md5):
            return error(400, "BadDigest")
        return None

    def listing(self, query):
        after = (base64.b64decode(query.get("continuation-token", "")).decode()
                 or query.get("start-after", ""))
        keys = sorted(k for k in list(self.objects) if k.startswith(query["prefix"]) and k > after)
        page = keys[:self.page]
        encoding = query.get("encoding-type")
        shown = [urllib.parse.quote_plus(k, "/") if encoding else escape(k) for k in page]
        text = "".join(f"<Contents><Key>{k}</Key></Contents>" for k in shown)
        text += f"<EncodingType>{encoding}</EncodingType>" if encoding else ""
        text += f"<IsTruncated>{str(page != keys).lower()}</IsTruncated>"
        if page != keys:
            token = base64.b64encode(page[-1].encode()).decode()
            text += f"<NextContinuationToken>{token}</NextContinuationToken>"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()

    def get(self, key, wanted):
        data = self.objects.get(key)
        if data is None:
            return error(404, "NoSuchKey")
        first, last = map(int, re.fullmatch(r"bytes=(\d+)-(\d+)", wanted).groups())
        part = data[first:last + 1]
        if not part:
            return error(416, "InvalidRange")
        return 206, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"}, part

    def respond(self, request, body):
        path, _, query = request.path.partition("?")
        if host := re.match(r"(.+)\.localhost:", request.headers["Host"]):
            path = f"/{host[1]}{path}"
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        if rejection := self.rejection(request, body):
            return rejection
        if bucket != BUCKET:
            return error(404, "NoSuchBucket")
        if request.command != "PUT" and SSE in request.headers:
            return error(400, "InvalidArgument")
        if not key:
            return self.listing(dict(urllib.parse.parse_qsl(query, True)))
        if request.command == "GET":
            return self.get(key, request.headers["Range"])
        if request.command == "PUT":
            assert self.objects.setdefault(key, body) == body, f"{key} has two contents"
            self.encryption[key] = request.headers[SSE], request.headers[SSE_KEY]
            return 200, {"ETag": '"1"'}, b""
        self.objects.pop(key, None)
        return 204, {"x-amz-delete-marker": "true"} if self.is_versioned else {}, b""


class Proxy(Server):
    """Forwards requests to a server on loopback. `counts` has their number by method.

    Faults: "503" has no effect. "500" and "lose" (no response) follow the effect. "truncate" cuts
    the body short. "hold" delays the request until release(), and "stall" delays the response. A
    tuple of status, headers and body is returned in place of the server's response. "outage" sets
    `is_down`, starting with this request."""

    def __init__(self, port, latency_s=0.0):
        self.target, self.latency_s = port, latency_s
        self.is_down = False  # closes each connection without a response
        self.counts = collections.Counter()
        self.faults = []
        self.rule = None  # takes the method and the path of each request; returns a fault or None
        self.held, self.finished = [], []  # the paths of the requests that were ever held
        self.gate = threading.Event()
        super().__init__()

    def inject(self, method, *faults, path=""):
        """Each fault hits the next request of this method whose path matches the regex."""
        with self.lock:
            self.faults += [(method, path, fault) for fault in faults]

    def release(self):
        with self.lock:
            gate, self.gate = self.gate, threading.Event()
        gate.set()

    def next_fault(self, request):
        with self.lock:
            self.counts[request.command] += 1
            for i, (method, path, fault) in enumerate(self.faults):
                if method == request.command and re.search(path, request.path):
                    del self.faults[i]
                    if fault in ("hold", "stall"):
                        self.held.append(request.path)
                    return fault, self.gate
            rule = self.rule
            return rule and rule(request.command, request.path), self.gate

    def forward(self, request, body):
        headers = {k: v for k, v in request.headers.items() if k != "Expect"}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.target)) as server:
            server.request(request.command, request.path, body or None, headers)
            response = server.getresponse()
            return response.status, {k: v for k, v in response.getheaders() if re.match(
                r"(?i)etag|content-range|x-amz-", k)}, response.read()

    def respond(self, request, body):
        fault, gate = self.next_fault(request)
        threading.Event().wait(self.latency_s)
        if fault == "outage":
            self.is_down = True
        if self.is_down:
            return None
        if fault == "503" or isinstance(fault, tuple):
            return error(503, "SlowDown") if fault == "503" else fault
        if fault == "hold":
            gate.wait()
        status, headers, body = self.forward(request, body)
        if fault == "stall":
            gate.wait()
        if fault in ("hold", "stall"):
            self.finished.append(request.path)
        if fault == "truncate":
            return status, headers | {"Content-Length": len(body)}, body[:len(body) // 2]
        if fault == "500":
            return error(500, "InternalError")
        return None if fault == "lose" else (status, headers, body)
