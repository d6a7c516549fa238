#!/usr/bin/env python3
# flags: waits timeout=180
# A thin client's connection ends with its credential, after silence, and if the broker hangs. It
# outlives a token that the client has replaced.
import shutil
import ssl

import files_wire as w
from logins import basic, make_certificates, write_users
from oidc import Provider
from quotas import *
from thin_wire import Channel, WebSocket
from web import *

SOCKET = "--data", DATA


def set_tokens(*lines):
    with opened(TOKENS + ".new", os.O_WRONLY | os.O_CREAT) as fd:
        os.fchmod(fd, 0o600)
        os.write(fd, "\n".join(lines).encode())
    os.rename(TOKENS + ".new", TOKENS)


def use(via):
    Channel(via).ask(w.STAT, "topics")


def check_rotation(web, old, new, foreign, end_old):
    with WebSocket(web.port, new) as stale, WebSocket(web.port, new) as rotated:
        token = old()
        stale.log_in(token)
        rotated.log_in(token)
        rotated.log_in(new)
        use(stale)
        use(rotated)
        end_old()
        stale.await_end()
        use(rotated)
        rotated.log_in(foreign)
        assert_eq(1008, rotated.await_end())


def check_credentials():
    provider, kept = Provider(), (f"new {ANNA}:{ANNA}", "root 0:0")
    set_tokens(f"old {ANNA}:{ANNA}", *kept)
    with Web("--tokens", TOKENS, *provider.options("oidc.group=admins:2000")) as web:
        check_rotation(web, lambda: "old", "new", "root", lambda: set_tokens(*kept))
        check_rotation(web, lambda: provider.token("dora", 10), provider.token("dora"),
                       provider.token("emil"), lambda: None)
        with WebSocket(web.port, provider.token("dora", groups=["admins"])) as via:
            via.log_in(provider.token("dora", groups=["guests"]))
            assert_eq(1008, via.await_end())
        write_users("fred uid=5006 password=fred-password")
        with WebSocket(web.port, headers=basic("fred", "fred-password")) as via:
            use(via)
            write_users("remove fred")
            via.await_end()


def check_certificate():
    write_users("carl uid=5005")
    options = make_certificates("carl")
    tls = ssl.create_default_context(cafile=CASE_DIR + "/tls/ca.pem")
    tls.load_cert_chain(CASE_DIR + "/clients/carl.pem", CASE_DIR + "/clients/carl.key")
    with (Web("--users", "--idle-timeout", "8", *options) as web,
          WebSocket(web.port, tls=tls) as via):
        while via.ping_cnt < 2:
            via.step()
        use(via)
        shutil.copy(CASE_DIR + "/tls/ca.pem", CASE_DIR + "/clients/ca.pem")
        assert_eq(1008, via.await_end())


def check_silence(web):
    make_topic("jobs")
    make_group("q", "mode=queue")
    append("jobs/0", b"job\n")
    with WebSocket(web.port, "root") as via:
        worker = Channel(via)
        worker.ask(w.OPEN, "groups/q/topics/jobs")
        assert_eq(b"job\n", worker.ask(w.READ, size=100).data)
        assert_eq(b"job\n", run("head", "-n1", group("q/topics/jobs")))
    wait_until(lambda: errors_lines("disconnected thin clients: 1, .* did not answer pings"))
    assert 'gateway_failures_total{gateway="http",of="thin"} 1\n' in text_of(MNT + "/metrics")
    wait_until(lambda: "did not answer pings" in text_of(LOG))


def check_hung_broker(web, pid):
    with WebSocket(web.port, "root") as via:
        use(via)
        os.kill(pid, signal.SIGSTOP)
        try:
            assert_eq(1001, via.await_end())
        finally:
            os.kill(pid, signal.SIGCONT)


prepare_users()
set_tokens("root 0:0")
with Broker() as broker:
    with Web("--tokens", TOKENS, "--idle-timeout", "8", *SOCKET, mount=None) as gateway:
        check_silence(gateway)
        check_hung_broker(gateway, broker.pid)
    check_credentials()
    check_certificate()
