"""Runs nginx as a reverse proxy for HTTP gateways, with the settings in the manual."""
import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess

from t import CASE_DIR, TOPICFS, run, skip, wait_until
from three import reserved_address

SOURCE = pathlib.Path(os.environ["SOURCE"])


def is_listening(port: int) -> bool:
    with socket.socket() as s:
        return not s.connect_ex(("127.0.0.1", port))


def example(language: str, index: int) -> str:
    manual = (SOURCE / "docs/reference/http-api.md").read_text()
    section = manual.split("### Use a reverse proxy\n")[1]
    return re.findall(rf"```{language}\n(.*?)\n```", section, re.S)[index]


@contextlib.contextmanager
def serve(address: str, http: str):
    program = shutil.which("nginx", path=f"{SOURCE}/build/nginx/usr/sbin:/usr/sbin")
    if not program:
        skip("nginx is not installed")
    paths = "".join(f"{kind}_temp_path nginx-temp;"
                    for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    pathlib.Path(CASE_DIR, "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {}"
        f"http {{ access_log nginx-access; {paths} {http} }}")
    with subprocess.Popen([program, "-p", CASE_DIR, "-c", "nginx.conf", "-e", "stderr"]) as process:
        try:
            port = int(address.split(":")[1])
            wait_until(lambda: is_listening(port))
            yield port
        finally:
            process.kill()


def proxy(*ports: int, more: str = ""):
    """Runs the example without TLS, and yields its port. `more` has further directives for the
    route of thin clients."""
    location = example("nginx", 0).removesuffix("}") + more + "}"
    address = reserved_address()
    upstreams = "".join(f"server 127.0.0.1:{port} max_fails=0;" for port in ports)
    return serve(address,
                 f"upstream topicfs {{ {upstreams} }} server {{ listen {address}; {location} }}")


def make_certificates() -> None:
    """Runs the manual's command. It creates certs/gateway1.pem and others, with nginx's certificate
    for 127.0.0.1."""
    command = example("sh", 0).replace("topicfs.example.com", "127.0.0.1")
    run(TOPICFS, *command.split()[1:], cwd=CASE_DIR)


def tls_proxy(first_port: int, second_port: int):
    """Runs the example with TLS, and yields its port. Only addresses and a directory change."""
    address, http = reserved_address(), (SOURCE / "examples/nginx.conf").read_text()
    for old, new in (("10.0.0.1:8443", f"127.0.0.1:{first_port}"),
                     ("10.0.0.2:8443", f"127.0.0.1:{second_port}"),
                     ("listen 443", "listen " + address),
                     ("/etc/nginx/topicfs", "certs")):
        assert old in http, old
        http = http.replace(old, new)
    return serve(address, http)
