#!/usr/bin/env python3
# flags: slow timeout=120
# The probes of a container: /livez needs no quorum, /readyz waits until the broker's replicas are
# in sync, and all of them respond when the connection limit is reached. Also --anonymous.
from three import *
from clients import *
from kafka_wire import Connection
from web import Client, Web

PROBES = ("/livez", "/healthz", "/readyz", "/metrics")


def statuses(*paths):
    def status(path):
        with contextlib.closing(Client(web.port)) as client:
            return client.ask("GET", path, check=False).status
    return [status(path) for path in paths]


def rejection(*options):
    done = subprocess.run([TOPICFS, *options], capture_output=True, text=True, timeout=20,
                          check=False)
    return done.returncode, done.stderr


def is_served(port):
    with contextlib.suppress(OSError, AssertionError, struct.error):
        return Connection(port).ask(18, 0, b"")
    return False


# The address is not local, so the gateway fails to bind once the guard has let it pass.
for name in ("http", "kafka"):
    base = (name, "--data", "none", "--listen", "192.0.2.1:1")
    for options, status, text in (((), 2, "--anonymous"), (("--anonymous",), 1, "Cannot assign"),
                                  (("--anonymous", "--tokens", "x"), 2, "only one of"),
                                  (("--anonymous", "--max-connections", "0"), 2, "between 1 and")):
        got = rejection(*base, *options)
        assert got[0] == status and text in got[1], (name, options, got)

cluster = Cluster("--set", "replica.lag.time.max.ms=1000")
with Web("--data", cluster[3].data, "--anonymous", mount=None) as web:
    assert_eq([200, 503, 503], statuses(*PROBES[:3]), "before the broker runs")
    with cluster:
        os.mkdir(cluster[1].path("topics/t"))
        cluster.wait_in_sync("t")
        wait_until(lambda: statuses(*PROBES) == [200] * 4, 30, "the broker is ready")
        assert_eq(200, web.get("topics", Host="topicfs.example").status)

        with (Web("--max-connections", "2", mount=cluster[1].mnt) as full,
              contextlib.closing(full.another()) as second):
            assert_eq([200, 200], [client.get("topics").status for client in (full, second)])
            # More clients than there are extra slots, and none closes its connection.
            clients = [full.another() for _ in range(30)]
            assert_eq({503}, {client.get("topics").status for client in clients})
            assert_eq([200] * 4, [c.ask("GET", path, check=False).status
                                  for c, path in zip(clients, PROBES)])
        with Kafka("--max-connections", "1", mount=cluster[1].mnt) as kafka:
            with contextlib.closing(Connection(kafka.port)) as first:
                assert first.ask(18, 0, b"") and not is_served(kafka.port)
            wait_until(lambda: is_served(kafka.port), 30, "the slot is free again")

        # A broker without disk space cannot catch up.
        allow_log("reserve")
        cluster[3].stop()
        cluster[1].append("topics/t/0", b"x\n")
        cluster[3].argv += ["--set", f"disk.reserve.bytes={1 << 60}"]
        cluster[3].start()
        wait_until(lambda: statuses("/healthz") == [200], 30, "the broker has a quorum")
        assert_eq([200, 200, 503], statuses(*PROBES[:3]))
        assert b" lagging=1 " in cluster[3].read("cluster/controller")
        cluster[3].stop()
        del cluster[3].argv[-2:]
        cluster[3].start()
        wait_until(lambda: statuses("/readyz") == [200], 30, "the broker is ready again")
        assert "3" in cluster[3].status("t")[0]["isr"].split(",")
