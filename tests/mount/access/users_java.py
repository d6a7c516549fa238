#!/usr/bin/env python3
# flags: timeout=300 long=java-clients
# kafka-configs.sh administers SCRAM credentials on three brokers, and the Java client logs in with
# each mechanism and with a certificate.
from three import *
from clients import *
from java_apps import JAVA, SOURCE
from logins import MECHANISMS, list_users, make_certificates, write_users

if os.geteuid():
    skip("needs root")
MODULES = "org.apache.kafka.common.security."
TRUST = "ssl.truststore.type=PEM\nssl.truststore.location=tls/ca.pem\n"


def sasl(mechanism, user, password):
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    return (f"security.protocol=SASL_SSL\nsasl.mechanism={mechanism}\nsasl.jaas.config={MODULES}"
            f'{module} required username="{user}" password="{password}";\n')


def java(login, name, *argv, status=0):
    with open("client.properties", "w", encoding="utf-8") as f:
        f.write(TRUST + login)
    return run(*JAVA, "-cp", SOURCE + "/build/kafka-java/*", name, *argv, status=status,
               cwd=CASE_DIR, limit_s=120).decode()


def configs(*argv, login=None, status=0):
    return java(login or sasl("PLAIN", "root", "pw"), "org.apache.kafka.tools.ConfigCommand",
                "--bootstrap-server", servers, "--command-config", "client.properties",
                "--entity-type", "users", *argv, status=status)


os.chmod(CASE_DIR, 0o755)
options = ("--users", *make_certificates("anna"))
run("cat clients/anna.key clients/anna.pem >anna.pem", cwd=CASE_DIR)
with Cluster() as cluster, contextlib.ExitStack() as stack:
    servers = ",".join(stack.enter_context(Kafka(*options, mount=node.mnt)).address
                       for node in cluster)
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "the gateways know each other")
    write_users("root password=pw", cluster[1].mnt)
    configs("--alter", "--entity-name", "anna", "--add-config",
            "SCRAM-SHA-256=[password=one],SCRAM-SHA-512=[iterations=8192,password=two]")
    cluster.converge()
    assert "SCRAM-SHA-256=iterations=4096, SCRAM-SHA-512=iterations=8192" in configs("--describe")
    os.mkdir(cluster[1].path("topics/t"))
    os.chown(cluster[1].path("topics/t"), 2000000000, 0)
    cluster.wait_in_sync("t")

    logins = (sasl(MECHANISMS[0], "anna", "one"), sasl(MECHANISMS[1], "anna", "two"),
              sasl("PLAIN", "anna", "two"),
              "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location=anna.pem\n")
    for cnt, login in enumerate(logins, 1):
        java(login, "org.apache.kafka.tools.ProducerPerformance", "--topic", "t", "--num-records",
             "1", "--record-size", "1", "--throughput", "-1", "--producer.config",
             "client.properties", "--producer-props", "bootstrap.servers=" + servers)
        assert_eq(cnt, cluster[1].read("topics/t/0").count(b"\n"), login)
    configs("--describe", login=sasl(MECHANISMS[1], "root", "wrong"), status=1)

    configs("--alter", "--entity-name", "anna", "--delete-config", "SCRAM-SHA-256")
    cluster.converge()
    assert list_users(cluster[3].mnt)[0].endswith(" credentials=SCRAM-SHA-512")
