#!/usr/bin/env python3
# A thin client obeys https_proxy and no_proxy, verifies the gateway through the tunnel, and never
# shows a proxy its login. A host name may end with a dot, and may have several addresses.
import base64

from proxies import Proxy, read_head, relay, respond, tls_server
from thin import *

NAME = "gateway.test"  # only the proxy and the hosts file below know it
LINES = (b"x" * 999 + b"\n") * 1000
heads, uploaded = [], []


def tunnel(client):
    def upload(server, data):
        uploaded.append(data)
        server.sendall(data)

    heads.append(read_head(client))
    client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
    relay(client, gateway.port, upload=upload)


def topicfs(url, *argv, under=(), stdin=b"", **variables):
    heads.clear()
    return subprocess.run([*under, TOPICFS, argv[0], *client_options(url), *argv[1:]], input=stdin,
                          capture_output=True, env=os.environ | variables, timeout=30, check=False)


def accepted(url, **options):
    done = topicfs(url, "file", "cat", "topics/t/0", **options)
    assert done.stdout == LINES, done.stderr


def rejected(regex, url, **options):
    done = topicfs(url, "file", "cat", "topics/t/0", **options)
    assert done.returncode == 1 and re.search(regex, done.stderr), done
    assert b"hunter2" not in done.stderr, done


def check_tunnel(address):
    assert not topicfs(f"https://{NAME}", "file", "write", "topics/t/0", stdin=LINES,
                       https_proxy=address).returncode
    assert heads[0].startswith(f"CONNECT {NAME}:443 ".encode()), heads
    accepted(f"https://{NAME}.:8443/", HTTPS_PROXY="http://anna:hunter2@" + address)
    assert base64.b64encode(b"anna:hunter2") in heads[0], heads
    with open(token_file(), "rb") as token:
        assert token.read().strip() not in b"".join(heads + uploaded)
    rejected(b"another host name", "https://other.test", https_proxy=address)
    accepted(gateway.url, https_proxy=address, no_proxy="other.test,127.0.0.1")
    assert_eq([], heads)


def check_plain_http(address):
    variables = dict.fromkeys(("http_proxy", "https_proxy", "all_proxy", "ALL_PROXY"), address)
    with Beside("http", "--data", DATA, "--tokens", TOKENS, mount=None) as plain:
        accepted(f"http://127.0.0.1:{plain.port}", **variables)
    assert_eq([], heads)


def check_proxy_with_tls():
    with Proxy(lambda client: tunnel(tls_server(client, CASE_DIR + "/proxy/proxy"))) as secure:
        url = f"https://127.0.0.1:{secure.port}"
        accepted(f"https://{NAME}", https_proxy=url, SSL_CERT_FILE=CASE_DIR + "/proxy/ca.pem")
        rejected(b"the proxy's certificate", f"https://{NAME}", https_proxy=url)


def check_mistakes(proxy):
    rejected(b"cannot reach the proxy .Connection refused", f"https://{NAME}",
             https_proxy="anna:hunter2@" + reserved_address())
    for url in "gopher://anna:hunter2@127.0.0.1", "http://anna:hunter2@127.0.0.1:port":
        rejected(b"check https_proxy", f"https://{NAME}", https_proxy=url)
    proxy.switch(respond("407 Proxy Authentication Required"))
    rejected(b"the proxy does not connect .*407", f"https://{NAME}",
             https_proxy=f"127.0.0.1:{proxy.port}")


def check_names():
    """Whichever address comes first answers like a gateway without a broker."""
    def serve(client):
        client = tls_server(client, CASE_DIR + "/thin/gateway")
        heads.append(read_head(client))
        if len(heads) == 1:
            client.sendall(b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n")
        else:
            relay(client, plain.port, heads[-1])

    with open(CASE_DIR + "/hosts", "w", encoding="utf-8") as f:
        f.write(f"127.0.0.1 {NAME}.\n127.0.0.2 {NAME}.\n")
    port = free_ports(1)[0]
    with (Beside("http", "--data", DATA, "--tokens", TOKENS, mount=None) as plain,
          Proxy(serve, "127.0.0.1", port), Proxy(serve, "127.0.0.2", port)):
        accepted(f"https://{NAME}.:{port}", RESOLV_MULTI="on", under=(
            "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', f.name))
    assert f"\nHost: {NAME}:{port}\r".encode() in heads[1], heads


def check_host_header():
    with Beside("http", "--data", DATA, mount=None) as local:
        for host, status in ("localhost.", b"200"), (NAME + ".", b"403"):
            assert_eq(status, run("curl", "-so", "/dev/null", "-w", "%{http_code}", "-H",
                                  "Host: " + host, f"127.0.0.1:{local.port}/api/v1/topics"))


def check_jobs_inherit_no_socket():
    make_topic("jobs")
    make_group("q", "mode=queue")
    append("jobs/0", b"job\n")
    done = topicfs(gateway.url, "work", "--once", "q", "jobs", "--", "ls", "-l", "/proc/self/fd")
    assert b"pipe:" in done.stdout and b"socket:" not in done.stdout, done


if os.geteuid():
    skip("only root can replace /etc/hosts")
gateway_options(hosts="127.0.0.1," + NAME)
run(TOPICFS, "cert", "proxy", "proxy@127.0.0.1", cwd=CASE_DIR)
with Broker() as broker, Gateway() as gateway, Proxy(tunnel) as forward:
    make_topic("t")
    check_tunnel(f"127.0.0.1:{forward.port}")
    check_plain_http(f"127.0.0.1:{forward.port}")
    check_proxy_with_tls()
    check_mistakes(forward)
    check_names()
    check_host_header()
    check_jobs_inherit_no_socket()
    assert b"libcurl" not in run("cat", f"/proc/{broker.pid}/maps")
