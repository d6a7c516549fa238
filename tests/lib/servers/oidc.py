"""An OIDC provider on loopback, with discovery, keys that rotate, and the code flow with PKCE."""

import base64
import hashlib
import http.server
import json
import os
import struct
import subprocess
import threading
import time
import urllib.parse

from clients import answer_of, short
from kafka_wire import Connection, sized
from t import CASE_DIR, assert_eq, run


def encode(data: bytes | dict) -> str:
    raw = json.dumps(data).encode() if isinstance(data, dict) else data
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


class Key:
    """An RSA key, or with ES256 one on the curve P-256. openssl makes the signatures."""

    def __init__(self, name: str, algorithm: str = "RS256") -> None:
        self.name, self.algorithm, self.path = name, algorithm, f"{CASE_DIR}/{os.urandom(4).hex()}"
        how = ("EC", "ec_paramgen_curve:P-256") if algorithm == "ES256" else (
            "RSA", "rsa_keygen_bits:2048")
        run("openssl", "genpkey", "-quiet", "-algorithm", how[0], "-pkeyopt", how[1],
            "-out", self.path, cwd=CASE_DIR)
        der = self._openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")
        self.public = {"kid": name, "use": "sig"} | (
            {"kty": "EC", "crv": "P-256", "x": encode(der[-64:-32]), "y": encode(der[-32:])}
            if algorithm == "ES256" else {"kty": "RSA", "n": encode(der[-261:-5]), "e": "AQAB"})

    def _openssl(self, *argv: str, stdin: bytes = b"") -> bytes:
        return subprocess.run(["openssl", *argv], input=stdin, stdout=subprocess.PIPE,
                              check=True).stdout

    def sign(self, claims: dict, **header: object) -> str:
        header = {"alg": self.algorithm, "kid": self.name} | header
        text = f"{encode(header)}.{encode(claims)}"
        signature = self._openssl("dgst", "-sha" + header["alg"][2:], "-sign", self.path,
                                  stdin=text.encode())
        if self.algorithm == "ES256":
            r, s = signature[4:4 + signature[3]], signature[6 + signature[3]:]
            signature = b"".join(number[-32:].rjust(32, b"\0") for number in (r, s))
        return f"{text}.{encode(signature)}"


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *args) -> None:
        pass

    def reply(self, status: int, body: dict, **headers: str) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Content-Length": str(len(data)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self) -> None:
        p, url = self.server, urllib.parse.urlsplit(self.path)
        if p.is_down:
            self.reply(503, {})
        elif url.path == "/.well-known/openid-configuration":
            self.reply(200, {"issuer": p.issuer, "jwks_uri": p.issuer + "/keys",
                             "authorization_endpoint": p.issuer + "/authorize",
                             "token_endpoint": p.issuer + "/token"})
        elif url.path == "/keys":
            self.reply(200, {"keys": [key.public for key in p.keys]})
        else:
            query, code = dict(urllib.parse.parse_qsl(url.query)), os.urandom(8).hex()
            p.codes[code] = query
            self.reply(302, {}, Location=f"{query['redirect_uri']}?code={code}"
                                         f"&state={p.forged_state or query['state']}")

    def do_POST(self) -> None:
        p = self.server
        form = dict(urllib.parse.parse_qsl(
            self.rfile.read(int(self.headers["Content-Length"])).decode()))
        asked = p.codes.pop(form.get("code"), {})
        challenge = encode(hashlib.sha256(form.get("code_verifier", "").encode()).digest())
        has_code = (challenge, "S256", form.get("redirect_uri")) == tuple(
            asked.get(name) for name in ("code_challenge", "code_challenge_method", "redirect_uri"))
        if form["client_id"] != "console" or not (has_code or form.get("refresh_token") == "again"):
            self.reply(400, {"error": "invalid_grant"})
            return
        p.grants.append(form["grant_type"])
        self.reply(200, {"access_token": p.token("anna", p.lifetime_s), "refresh_token": "again"})


class Provider(http.server.ThreadingHTTPServer):
    """Its page signs every browser in as anna."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.issuer = f"http://127.0.0.1:{self.server_port}"
        self.keys = [Key("first")]
        self.codes: dict[str, dict] = {}
        self.grants: list[str] = []
        self.is_down, self.forged_state, self.lifetime_s = False, "", 3600.0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def claims(self, user: str, lifetime_s: float = 3600, **more: object) -> dict:
        return {"iss": self.issuer, "aud": "topicfs", "sub": user,
                "exp": time.time() + lifetime_s} | more

    def token(self, user: str, lifetime_s: float = 3600, **more: object) -> str:
        return self.keys[-1].sign(self.claims(user, lifetime_s, **more))

    def options(self, *settings: str, admits_anyone: bool = True) -> tuple[str, ...]:
        """Writes a file for --security as an editor on Windows would. Returns the options."""
        path = f"{CASE_DIR}/security"
        with open(path, "w", encoding="utf-8-sig", newline="\r\n") as f:
            f.write("\n".join((f"oidc.issuer={self.issuer}", "", "oidc.audience = topicfs",
                               *settings, *["oidc.allow.any.account=true"] * admits_anyone)))
        return "--users", "--security", path


def log_in(via: Connection, token: str, acts_as: str = "") -> int | str | None:
    """Returns the session's lifetime in ms, the error message, or None if the gateway has left."""
    assert_eq(b"\0\0", via.ask(17, 1, short(b"OAUTHBEARER"))[:2])
    via.send(36, 1, sized(f"n,{acts_as and 'a=' + acts_as},\1auth=Bearer {token}\1\1".encode()))
    response = answer_of(via.responses)
    if response is None or response[:2] != b"\0\0":
        return response and response[4:-12].decode()
    return int(struct.unpack(">q", response[-8:])[0])
