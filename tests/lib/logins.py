"""For cases about users and logins: cluster/users, a SCRAM client, and test certificates."""

import base64
import hashlib
import hmac
import os
import struct
from collections.abc import Callable

from clients import answer_of, short
from kafka_wire import Connection, sized
from t import CASE_DIR, MNT, assert_eq, run

MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")
AUTHENTICATION_FAILED = 58


def write_users(text: str, mount: str = MNT) -> None:
    with open(mount + "/cluster/users", "ab", buffering=0) as f:
        f.write(text.encode() + b"\n")


def set_logins(rule: str, mount: str = MNT) -> None:
    """With "open", the mode bits for others apply to logins too, and logins see all names."""
    with open(mount + "/cluster/control", "ab", buffering=0) as f:
        f.write(f"logins {rule}\n".encode())


def list_users(mount: str = MNT) -> list[str]:
    with open(mount + "/cluster/users", encoding="utf-8") as f:
        return f.read().splitlines()


def basic(user: str, secret: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{secret}".encode()).decode()}


def is_closed(via: Connection) -> bool:
    """Waits for a response or for the end of the connection."""
    return answer_of(via.responses) is None


def start_sasl(via: Connection, mechanism: str, version: int) -> Callable[[bytes], bytes | None]:
    """Returns a function that sends a SASL message. That returns the reply, or None on failure."""
    def wrapped(message: bytes) -> bytes | None:
        response = via.ask(36, 0, sized(message))
        error, = struct.unpack_from(">h", response)
        assert error in (0, AUTHENTICATION_FAILED), error
        return None if error else response[8:]

    def bare(message: bytes) -> bytes | None:
        via.socket.sendall(sized(message))
        size = via.responses.read(4)
        return via.responses.read(struct.unpack(">i", size)[0]) if size else None

    assert_eq(b"\0\0", via.ask(17, version, short(mechanism.encode()))[:2])
    return wrapped if version else bare


def scram(via: Connection, mechanism: str, user: str, password: str, version: int = 1) -> bool:
    """Logs in, and verifies the server's signature."""
    digest = "sha" + mechanism[-3:]
    send = start_sasl(via, mechanism, version)
    first = f"n={user.replace(',', '=2C')},r={os.urandom(8).hex()}".encode()
    challenge = send(b"n,," + first)
    assert challenge, "the first message never fails"
    nonce, salt, iterations = (field[2:] for field in challenge.split(b","))
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(salt), int(iterations))
    key = hmac.digest(salted, b"Client Key", digest)
    signed = b",".join((first, challenge, b"c=biws,r=" + nonce))
    signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    final = send(b"c=biws,r=" + nonce + b",p=" + base64.b64encode(proof))
    if final is not None:
        expected = hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest)
        assert_eq(b"v=" + base64.b64encode(expected), final)
    return final is not None


def make_certificates(*users: str) -> tuple[str, ...]:
    """Creates tls/ for the gateways and clients/ for the users. Returns the gateways' options."""
    topicfs = os.environ["TOPICFS"]
    run(topicfs, "cert", "tls", "gateway@127.0.0.1,localhost", cwd=CASE_DIR)
    run(topicfs, "cert", "clients", *(f"{user}@localhost" for user in users), cwd=CASE_DIR)
    return ("--tls-cert", "tls/gateway.pem", "--tls-key", "tls/gateway.key",
            "--client-ca", "clients/ca.pem")
