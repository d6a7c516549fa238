#!/usr/bin/env python3
# flags: alone timeout=900 long=containers
# A rolling update of the Helm chart with its default values loses no record of Java and librdkafka
# clients, and leadership returns to every broker. The case prints each client's longest pause, for
# which the target is 2 s. Brokers have no DNS cache, so a replaced one rejoins as early as it can.
from java_apps import JAVA
from kubernetes import *
from t import *

PARTITIONS = 6
PROGRAMS = {
    "Java": (*JAVA, "-cp", f"{SOURCE}/build/kafka-java/*",
             f"{SOURCE}/tests/mount/containers/container_rollout.java"),
    "librdkafka": (sys.executable, f"{LIB}/rollout_client.py")}


def start_client(topic_name, program, name_server):
    kubectl("-n", "streams", "exec", "-i", "topicfs-0", "--", "topicfs", "file", "/data", "write",
            "cluster/control", stdin=f"create {topic_name} num.partitions={PARTITIONS}\n".encode())
    resolver = write_file(f"resolv.{topic_name}", f"nameserver {name_server}\n")
    client = subprocess.Popen(
        ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"',
         resolver, *program, "topicfs.streams.svc.cluster.local:9092", topic_name, str(PARTITIONS)],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert_eq("ready\n", client.stdout.readline())
    return client


def has_preferred_leaders():
    lines = pod_file("streams", "topicfs-0", "cluster/partitions").splitlines()
    return all(re.search(r" leader=(\d) .*replicas=\1,", line) for line in lines)


enter_node(has_dns_cache=False)
create_namespace("streams", "restricted")
create_certificates("streams", 3)
install("topicfs", "streams", {"certificatesSecret": "certs", "anonymous": True})
wait_for_rollout("streams")
clients = {f"{name} {cache}": start_client(f"{name}-{server}", program, server)
           for name, program in PROGRAMS.items() for cache, server in NAME_SERVERS.items()}
old = {pod["metadata"]["uid"] for pod in wait_for_pods("streams", "broker", 3)}
kubectl("-n", "streams", "rollout", "restart", "statefulset/topicfs")
wait_for_rollout("streams")
assert not old & {pod["metadata"]["uid"] for pod in wait_for_pods("streams", "broker", 3)}
wait_for(has_preferred_leaders, "leadership has returned")
for client in clients.values():
    client.stdin.close()
for name, client in clients.items():
    assert_eq(0, client.wait(POD_S), f"exit status of {name}")
    print(f"{name}: {client.stdout.read().strip()}")
