"""A stand-in for the schema registry of a link's source."""
import http.server
import json
import threading
from collections.abc import Callable


class Registry(http.server.ThreadingHTTPServer):
    """`subjects` maps a name to its versions, and `configs` maps it (or "") to its settings.

    If `reject` returns a status and headers, they replace the response.
    """

    def __init__(self, subjects: dict[str, list[dict]]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.subjects = subjects
        self.configs: dict[str, dict] = {"": {"compatibilityLevel": "BACKWARD"}}
        self.reject: Callable[[str], tuple[int, dict] | None] = lambda _path: None
        self.setting = f"schema.registry.url=http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_: object) -> None:
        """A link may close its connection at any time."""

    def find(self, url: str) -> object:
        path, _, query = url.partition("?")
        kind, subject, _, number = (path.split("/") + [""] * 3)[1:5]
        if kind == "config":
            return self.configs.get(subject, self.configs[""])
        if not subject:
            return list(self.subjects)
        versions = {v.get("version", i): v for i, v in enumerate(self.subjects[subject], 1)}
        if number:
            return {"subject": subject, "version": int(number), **versions[int(number)]}
        return [n for n, v in versions.items() if "deleted=true" in query or not v.get("deleted")]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        status, headers = self.server.reject(self.path) or (200, {})
        body = json.dumps(self.server.find(self.path) if status == 200 else {}).encode()
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)


def avro(name: str, *fields: str) -> str:
    listed = [{"name": f"f{i}", "type": kind} for i, kind in enumerate(fields)]
    return json.dumps({"type": "record", "name": name, "fields": listed})
