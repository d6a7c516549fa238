#!/usr/bin/env python3
# flags: alone timeout=900 long=containers
# The pods of deploy/worker.yaml run `topicfs work` under the restricted policy, and log in with
# their service account's token. They process every job through a rolling update of the brokers
# without restarting, and through a rolling update of their own.
import itertools
from concurrent.futures import ThreadPoolExecutor

from kubernetes import *
from t import *

SERVICE = "topicfs.streams.svc.cluster.local"
SECURITY = """
oidc.issuer=https://kubernetes.default.svc
oidc.ca.file=/etc/topicfs/security/ca.crt
oidc.audience=topicfs
oidc.required.claim=kubernetes.io.namespace=shop
oidc.user.mapping=system:serviceaccount:*:* -> k8s.*.*
"""
numbers, acknowledged = itertools.count(), set()


def install_brokers():
    create_namespace("streams", "restricted")
    create_certificates("streams", 3)
    call(TOPICFS, "cert", CASE_DIR + "/tls", f"gateway@{SERVICE}")
    create_secret("streams", "tls", {"tls.crt": CASE_DIR + "/tls/gateway.pem",
                                     "tls.key": CASE_DIR + "/tls/gateway.key"})
    create_secret("streams", "security", {"security.properties": write_file("security", SECURITY),
                                          "ca.crt": os.environ["TOPICFS_TEST_NODE"] + "/api.pem"})
    kubectl("create", "clusterrolebinding", "public-keys", "--group=system:unauthenticated",
            "--clusterrole=system:service-account-issuer-discovery")
    # Thin clients use only the Service's address, so they need no time for DNS caches.
    install("topicfs", "streams", {"certificatesSecret": "certs", "tlsSecret": "tls", "users": True,
                                   "security": {"secret": "security"}, "minReadySeconds": 2})
    wait_for_rollout("streams")


def log_in(namespace, account):
    os.environ.update(
        TOPICFS_URL=f"https://{SERVICE}:8080", TOPICFS_CA_FILE=CASE_DIR + "/tls/ca.pem",
        TOPICFS_TOKEN=kubectl("-n", namespace, "create", "token", account, "--audience=topicfs"))


def file(*argv, stdin=b""):
    """Returns the output of `topicfs file` as a set of lines, or None if it has failed."""
    done = call(TOPICFS, "file", *argv, stdin=stdin, check=False)
    print(done.stderr.decode(), end="")
    return None if done.returncode else set(done.stdout.split())


def must(*argv, stdin=b""):
    wait_for(lambda: file(*argv, stdin=stdin) is not None, f"topicfs file {argv}", 60)


def install_workers():
    create_namespace("shop", "restricted")
    kubectl("-n", "shop", "create", "serviceaccount", "worker")
    kubectl("-n", "shop", "create", "configmap", "topicfs-ca", f"--from-file={CASE_DIR}/tls/ca.pem")
    log_in("shop", "worker")
    for name in "topics/jobs", "topics/done", "groups/copy":
        must("mkdir", name)
        must("chmod", "700", name)
    must("write", "groups/copy/config", stdin=b"mode=queue\n")
    assert "k8s.shop.worker " in pod_file("streams", "topicfs-0", "cluster/users")
    kubectl("-n", "shop", "apply", "-f", SOURCE + "/packaging/deploy/worker.yaml")


def wait_for_workers():
    kubectl("-n", "shop", "rollout", "status", "deployment/worker", limit_s=POD_S)


def process_jobs_during(wait, *args):
    before = len(acknowledged)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(wait, *args)
        while not waiting.done():
            job = b"%d" % next(numbers)
            if file("write", "topics/jobs/all", stdin=job) is not None:
                acknowledged.add(job)
            pause(0.2)
        waiting.result()
    assert len(acknowledged) > before
    wait_for(lambda: acknowledged <= (file("cat", "topics/done/0") or set()), "all jobs are done")
    print(f"{len(acknowledged) - before} jobs")


def containers(namespace, component, count):
    return {pod["status"]["containerStatuses"][0]["containerID"]
            for pod in wait_for_pods(namespace, component, count)}


enter_node(has_dns_cache=False)
install_brokers()
install_workers()
process_jobs_during(wait_for_workers)
brokers, workers = containers("streams", "broker", 3), containers("shop", "worker", 2)
kubectl("-n", "streams", "rollout", "restart", "statefulset/topicfs")
process_jobs_during(wait_for_rollout, "streams")
assert not brokers & containers("streams", "broker", 3)
assert_eq(workers, containers("shop", "worker", 2))
print(kubectl("-n", "shop", "logs", "deployment/worker"))
kubectl("-n", "shop", "rollout", "restart", "deployment/worker")
process_jobs_during(wait_for_workers)
assert not workers & containers("shop", "worker", 2)
log_in("streams", "default")
assert b"login was rejected" in call(TOPICFS, "file", "ls", "topics", check=False).stderr
