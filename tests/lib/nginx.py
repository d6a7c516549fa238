"""Runs nginx as a reverse proxy for HTTP gateways, with the settings in the manual."""
import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess

from t import CASE_DIR, skip, wait_until
from three import reserved_address

SOURCE = pathlib.Path(os.environ["SOURCE"])


def is_listening(port: int) -> bool:
    with socket.socket() as s:
        return not s.connect_ex(("127.0.0.1", port))


@contextlib.contextmanager
def proxy(*ports: int, more: str = ""):
    """Yields its port. `more` has further directives for the route of thin clients."""
    program = shutil.which("nginx", path=f"{SOURCE}/build/nginx/usr/sbin:/usr/sbin")
    if not program:
        skip("nginx is not installed")
    manual = (SOURCE / "docs/reference/http-api.md").read_text()
    location = re.findall(r"```nginx\n(.*?)}\n```", manual, re.S)[0] + more + "}"
    address = reserved_address()
    upstreams = "".join(f"server 127.0.0.1:{port};" for port in ports)
    paths = "".join(f"{kind}_temp_path nginx-temp;"
                    for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    pathlib.Path(CASE_DIR, "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {}"
        f"http {{ access_log nginx-access; {paths} upstream topicfs {{ {upstreams} }}"
        f"server {{ listen {address}; {location} }} }}")
    with subprocess.Popen([program, "-p", CASE_DIR, "-c", "nginx.conf", "-e", "stderr"]) as process:
        try:
            port = int(address.split(":")[1])
            wait_until(lambda: is_listening(port))
            yield port
        finally:
            process.kill()
