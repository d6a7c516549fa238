#!/usr/bin/env python3
# flags: slow timeout=120
# Brokers authenticate each other with certificates. A broker is rejected if its certificate is
# missing, expired, from another CA or for another node ID. The rejection is counted and does not
# disturb the cluster. New certificate files take effect without a restart.
from openmetrics import read_metrics
from three import *

CERTS, OTHERS, BROKER = CASE_DIR + "/certs", CASE_DIR + "/others", CASE_DIR + "/broker"


def make_certs(where, *options):
    run(TOPICFS, "cert", *options, where, *(f"{n}@127.0.0.1" for n in NODES), cwd=CASE_DIR)


def days(node):
    return read_metrics(node.mnt)[0]['topicfs_certificate_expiry_days{of="broker"}']


def strangers():
    return sum(read_metrics(node.mnt)[0]['topicfs_peers_rejected_total{reason="stranger"}']
               for node in (cluster[1], cluster[2]))


def write_and_read(text, numbers=NODES):
    cluster[1].append("topics/t/0", text)
    for number in numbers:
        assert cluster[number].read("topics/t/0").endswith(text)


make_certs(CERTS)
make_certs(OTHERS)
run("openssl", "verify", "-x509_strict", "-CAfile", CERTS + "/ca.pem", CERTS + "/1.pem",
    cwd=CASE_DIR)
# A broker's directory has ca.pem without ca.key. Replacing that CA would lock the broker out.
os.mkdir(BROKER)
shutil.copy(CERTS + "/ca.pem", BROKER)
run(TOPICFS, "cert", BROKER, "4@127.0.0.1", status=1, cwd=CASE_DIR)
assert_eq(["ca.pem"], os.listdir(BROKER))
run("cmp", CERTS + "/ca.pem", BROKER + "/ca.pem", cwd=CASE_DIR)
allow_log("dropped the connection: stranger: ")
allow_log("waiting for a controller")
with Cluster("--certs", CERTS) as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    write_and_read(b"%s\n" % (b"x" * 500000))
    assert 820 <= days(cluster[2]) <= 825, days(cluster[2])

    # A client-only mount's certificate has a name, and does not identify a broker.
    run(TOPICFS, "cert", "--uids", "all", CERTS, "web@127.0.0.1", cwd=CASE_DIR)
    with Mount("web", [cluster[2].port], "--certs", CERTS, "--name", "web") as web:
        web.append("topics/t/0", b"from a mount\n")
        assert web.read("topics/t/0").endswith(b"from a mount\n")

    third = cluster[3]
    third.stop()
    good = {name: open(f"{CERTS}/{name}", "rb").read() for name in ("3.pem", "3.key")}
    for what in "other", "ended", "another", "mount", "none":
        before = strangers()
        for name in good:
            if what in ("another", "mount"):
                of = "2" if what == "another" else "web"
                shutil.copy(f"{CERTS}/{name.replace('3', of)}", f"{CERTS}/{name}")
        if what == "ended":
            run(TOPICFS, "cert", "--days", "0", CERTS, "3@127.0.0.1", cwd=CASE_DIR)
        argv = third.argv
        if what == "other":
            third.argv = [OTHERS if word == CERTS else word for word in argv]
        if what == "none":
            third.argv = [word for word in argv if word not in ("--certs", CERTS)]
        third.start()
        if what != "none":
            wait_until(lambda before=before: strangers() > before, 20, f"{what}: it is refused")
        write_and_read(what.encode() + b"\n", (1, 2))
        assert ": ready" not in third.said(), what
        third.kill()
        third.argv = argv
    # A peer without a certificate does not speak TLS.
    with socket.create_connection(("127.0.0.1", int(cluster[1].argv[cluster[1].argv.index(
            "--listen") + 1].split(":")[1])), 5) as s:
        s.settimeout(5)
        s.sendall(b"TFNH" + b"\0" * 100)
        try:
            while s.recv(1000):
                pass
        except ConnectionResetError:
            pass

    for name, text in good.items():
        with open(f"{CERTS}/{name}", "wb") as f:
            f.write(text)
    with open(f"{CERTS}/1.pem", "w") as f:
        f.write("no certificate\n")
    wait_until(lambda: "/1.pem cannot be used: no start line; the previous certificates stay in use"
               in cluster[1].said(), 10)
    # A renewal from the wrong authority would cut the broker off at its next connection.
    for name in "2.key", "2.pem":
        shutil.copy(f"{OTHERS}/{name}", f"{CERTS}/{name}")
    wait_until(lambda: re.search("/2.pem is not from an authority in .*/ca.pem.*; the previous "
                                 "certificates stay in use", cluster[2].said()), 10)
    make_certs(CERTS, "--days", "100")
    wait_until(lambda: days(cluster[1]) in (99, 100), 10, "new files count")
    assert re.search(r"reloaded .*/1\.pem; new connections use it", cluster[1].said())
    third.start()
    third.wait_ready()
    cluster.wait_in_sync("t")
    write_and_read(b"end\n")
