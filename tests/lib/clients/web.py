"""Utilities for HTTP mount cases. Use `from web import *` together with `from t import *`.

    with Broker(), Web() as web:
        assert_eq(201, web.post("topics/t/messages", {"value": "x"}).status)
        assert_eq("x", web.get("topics/t/messages").json["messages"][0]["value"])

Every response is validated against the API specification (tests/lib/clients/schema.py).
"""
import http.client
import json
import re
import ssl

import schema
from beside import Beside
from t import MNT, TOPICFS, assert_eq, fail

API = "/api/v1/"
SEQUENCES = {}  # the next number of each group member


class Answer:
    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body

    @property
    def json(self):
        return json.loads(self.body)

    def __repr__(self):
        return f"{self.status} {self.body[:300]!r}"


class Client:
    """One keep-alive connection."""

    def __init__(self, port, token=None, tls=None):
        self.token = token
        if tls:
            context = ssl.create_default_context(cafile=tls)
            self.http = http.client.HTTPSConnection("localhost", port, timeout=40, context=context)
        else:
            self.http = http.client.HTTPConnection("127.0.0.1", port, timeout=40)

    def ask(self, method, path, body=None, headers=None, check=True):
        """Sends a request. `path` is relative to the API prefix unless it starts with '/'. A body
        that is not text is sent as JSON. Validating a large response (`check`) takes seconds."""
        headers = dict(headers or {})
        path = path if path.startswith("/") else API + path
        if body is not None:
            headers.setdefault("Content-Type", "application/json")
            body = body if isinstance(body, (str, bytes)) else json.dumps(body)
            body = body.encode() if isinstance(body, str) else body
        if self.token:
            headers.setdefault("Authorization", "Bearer " + self.token)
        self.http.request(method, path, body, headers)
        got = self.http.getresponse()
        answer = Answer(got.status, got.headers, got.read())
        if check:
            schema.check(method, path, answer)
        return answer

    def get(self, path, **headers):
        return self.ask("GET", path, headers=headers)

    def poll(self, path):
        """Polls as a group member that numbers its requests, so that it need not commit."""
        names = re.findall(r"(?:group|client)_id=[^&]*", path)
        member = (self.http.port, path.partition("?")[0], *names)
        answer = self.get(f"{path}&sequence={SEQUENCES.setdefault(member, 1)}")
        SEQUENCES[member] += answer.status == 200
        return answer

    def post(self, path, body, **headers):
        return self.ask("POST", path, body, headers)

    def close(self):
        self.http.close()


class Web(Beside, Client):
    """Runs `topicfs http` on the test case's mount, and acts as its client."""

    def __init__(self, *options, token=None, tls=None, listen="127.0.0.1:0", mount=MNT,
                 binary=TOPICFS):
        Beside.__init__(self, "http", *options, listen=listen, mount=mount, binary=binary)
        Client.__init__(self, self.port, token, tls)
        self.tls = tls

    def another(self, token=None):
        """Returns a client with a new connection."""
        return Client(self.port, token or self.token, self.tls)

    def stop(self):
        self.close()
        super().stop()


def refused(status, answer, regex=""):
    """Checks for a problem response with this status and a matching message, and returns it."""
    assert_eq(status, answer.status, f"{answer!r}")
    problem = answer.json
    if not re.search(regex, problem["detail"]):
        fail(f"wanted {regex}, got {problem}")
    return problem
