#!/usr/bin/env python3
# Both gateways accept TLS 1.2 and 1.3, and reject older versions.
import socket
import ssl
import warnings

from beside import Beside
from t import *

CERT, KEY = CASE_DIR + "/cert.pem", CASE_DIR + "/key.pem"


def connects(port, version):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(CERT)
    context.set_ciphers("DEFAULT@SECLEVEL=0")
    context.minimum_version = context.maximum_version = ssl.TLSVersion[version]
    with socket.create_connection(("127.0.0.1", port), 10) as s:
        try:
            context.wrap_socket(s, server_hostname="localhost").close()
        except (ssl.SSLError, ConnectionResetError):
            return False
    return True


warnings.simplefilter("ignore", DeprecationWarning)
run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
    "-nodes", "-keyout", KEY, "-out", CERT, "-subj", "/CN=localhost", "-days", "2", cwd=CASE_DIR)
with Broker():
    for name in "http", "kafka":
        with Beside(name, "--tls-cert", CERT, "--tls-key", KEY) as gateway:
            assert_eq([False, False, True, True],
                      [connects(gateway.port, v)
                       for v in ("TLSv1", "TLSv1_1", "TLSv1_2", "TLSv1_3")], name)
