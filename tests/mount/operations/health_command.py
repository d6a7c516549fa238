#!/usr/bin/env python3
# flags: slow waits
# `topicfs health`, top and the HTTP API show the lines of `health`. The command exits with 0, 1 or
# 2, and reports a suspended or missing broker. top shows the busiest partitions, and quits at q.
import pty
import termios

from health import LINE, await_problem, problems
from t import *
from web import Web

CERTS = CASE_DIR + "/certs"


def issue(days):
    run(TOPICFS, "cert", "--days", str(days), CERTS, "gw@localhost")


def check_status():
    lines = problems()
    status = 0 if not lines else 1 if lines[0].level == "warning" else 2
    for path in MNT, DATA:
        shown = run(TOPICFS, "health", path, status=status).decode().splitlines()
        assert_eq([p[:4] for p in lines], [LINE.fullmatch(s).groups()[:4] for s in shown])
        first = run(TOPICFS, "health", "--print-ok", path, status=status).decode().split()[0]
        assert_eq(lines[0].level if lines else "ok:", first)


def check_unreachable(cause=""):
    for path in MNT, DATA:
        line = run(TOPICFS, "health", "--timeout", "1", path, status=2, cwd="/").decode()
        assert LINE.fullmatch(line[:-1]) and cause in line, line
        assert line.startswith(f"critical broker-unreachable {path.replace(' ', '%20')} "), line


def check_top():
    make_topic("t", 12)
    pid, terminal = pty.fork()
    if not pid:
        os.execv(TOPICFS, [TOPICFS, "top", MNT])
    shown = bytearray()

    def shows_busiest():
        for partition in range(12):
            append(f"t/{partition}", b"x" * (1000 if partition == 7 else 1) + b"\n")
        if select.select([terminal], [], [], 0.2)[0]:
            shown.extend(os.read(terminal, 65536))
        return re.search(rb"BUSIEST PARTITION.*\nt/7 ", shown)
    wait_until(shows_busiest, 20, "top shows the busiest partition")
    assert b"\ncritical certificate-expired brokers/1/http:" in shown, shown
    with open(MNT + "/metrics") as f:
        assert f.read().count("\ntopicfs_busiest_partition_bytes_per_second{") <= 20
    os.write(terminal, b"q")
    wait_until(lambda: has_ended(pid))
    assert termios.tcgetattr(terminal)[3] & termios.ECHO
    assert_eq(0, os.waitpid(pid, 0)[1])


with Broker() as broker:
    check_status()
    issue(10)
    with Web("--tls-cert", CERTS + "/gw.pem", "--tls-key", CERTS + "/gw.key",
             tls=CERTS + "/ca.pem") as web:
        problem = await_problem("certificate-expiring")
        check_status()
        assert list(problem) in [list(p.values()) for p in web.get("health").json["problems"]]
        issue(0)
        await_problem("certificate-expired")
        check_status()
        check_top()
    server = serving(broker.process.pid)
    os.kill(server, signal.SIGSTOP)
    try:
        wait_until(lambda: is_stopped(server))
        check_unreachable("does not respond")
    finally:
        os.kill(server, signal.SIGCONT)
    broker.kill()
    check_unreachable()
    broker.start()
check_unreachable()
