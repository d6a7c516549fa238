#!/usr/bin/env python3
# After version 0 of SaslHandshake, the client sends its token without a request header. It then has
# that user's permissions. A wrong token closes the connection.
from t import *
from clients import *
from kafka_wire import *

if os.geteuid():
    skip("needs root")


def log_in(message, mechanism=b"PLAIN"):
    """Returns the connection, and the bytes of the response."""
    c = Connection(kafka.port)
    assert_eq(0 if mechanism == b"PLAIN" else 33, error_at(c.ask(17, 0, short(mechanism)), 0))
    c.socket.sendall(sized(message))
    return c, c.responses.read(4)


os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("root-token root\nuser-token nobody\n")
allow_log("not authenticated|malformed or unsupported request")
with Broker(), Kafka("--tokens", "tokens") as kafka:
    make_topic("t")
    os.chmod(topic("t"), 0o755)
    for sent, error in (b"\0root\0root-token", 0), (b"\0nobody\0user-token", 29):
        client, response = log_in(sent)
        assert_eq(sized(b""), response)
        assert_eq(error, client.produce(b"t", batch([b"one"])))
    for sent in b"\0root\0user-token", b"\0root\0", b"x", pack("hhi", 18, 0, 1) + short(b"c"):
        assert_eq(b"", log_in(sent)[1])
    assert_eq(b"", log_in(b"\0root\0root-token", b"GSSAPI")[1])
    assert_eq(b"one\n", read("t/0"))
