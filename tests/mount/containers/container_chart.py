#!/usr/bin/env python3
# flags: alone timeout=900 long=containers
# A real Kubernetes node runs the Helm chart, and values stay text. The pods form a cluster with the
# zone as their rack, serve clients with tokens and TLS, and share a client-only mount with other
# pods. An upgrade while a broker is down does not cost the quorum, and a hung pod can be deleted.
import shutil
import ssl

from container_checks import *
from kubernetes import *
from t import *

ZONE = "topology.kubernetes.io/zone"
REQUIRED = {"certificatesSecret": "certs", "tokensSecret": "tokens"}
UNSCHEDULED = {"nodeSelector": {"no": "node"}}
TEXT = 'a: "b"\n---\nkind: Secret # {{ .Values }} $(POD_NAME) $$ \\'
DELAY = "TOPICFS_OPTIONAL_LEADER_REBALANCE_DELAY_MS"


def variables_of(pod):
    return {v["name"]: v.get("value") for v in pod["spec"]["containers"][0]["env"]}


def prepare():
    create_namespace("streams", "privileged")
    for name in "restricted", "extra", "hung":
        create_namespace(name, "baseline" if name == "extra" else "restricted")
    kubectl("label", "node", "node", f"{ZONE}=zone0")
    # Declares the kind, but not the Prometheus Operator's schema for it.
    create({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
        "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                 "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                     "openAPIV3Schema": {"type": "object",
                                         "x-kubernetes-preserve-unknown-fields": True}}}]}})


def check_rejected_values():
    for message, values in (
            ("tokensSecret", {"certificatesSecret": "certs"}),
            ("certificatesSecret", {"anonymous": True}),
            ("only one", {"certificatesSecret": "certs", "users": True, "anonymous": True}),
            ("only one", REQUIRED | {"anonymous": True}),
            ("anonymous", {"certificatesSecret": "certs", "anonymous": "false"}),
            ("replicaCount", REQUIRED | {"replicaCount": 3}),
            ("clusterDomain", REQUIRED | {"clusterDomain": "local:1,9@other"}),
            ("propertyName", REQUIRED | {"settings": {"a\nb": 1}}),
            ("users=true", REQUIRED | {"security": {"secret": "s"}}),
            ("only one of security", REQUIRED | {"security": {"secret": "s", "configMap": "c"}}),
            ("serviceAccount.create", REQUIRED | {"serviceAccount": {"annotations": {"a": "b"}}}),
            ("tlsSecret", REQUIRED | {"external": {"enabled": True, "domain": "example"}}),
            ("authoritySecret", REQUIRED | {"mounts": {"enabled": True}})):
        done = install("rejected", "restricted", values, check=False)
        assert done.returncode and message in done.stderr.decode(), (values, done.stderr)


def check_text_stays_text():
    install("text", "restricted", UNSCHEDULED | {
        "certificatesSecret": "certs", "anonymous": True, "replicas": 1,
        "podAnnotations": {"note": TEXT}, "settings": {"log.cleanup.policy": TEXT}})
    (pod,) = wait_for_pods("restricted", "broker", 1)
    assert_eq(TEXT, pod["metadata"]["annotations"]["note"])
    variables = variables_of(pod)
    # The kubelet turns $$ into $.
    assert_eq(TEXT.replace("$", "$$"), variables["TOPICFS_SET_LOG_CLEANUP_POLICY"])
    assert_eq("65000", variables[DELAY])
    assert_eq(3600, pod["spec"]["terminationGracePeriodSeconds"])
    assert_eq("true", variables["TOPICFS_ANONYMOUS"])


def check_extra_values():
    extra = {"extraEnv": [{"name": "NOTE", "value": TEXT}],
             "extraEnvFrom": [{"secretRef": {"name": "more"}}],
             "extraVolumes": [{"name": "scratch", "emptyDir": {}}],
             "extraVolumeMounts": [{"name": "scratch", "mountPath": "/scratch"}],
             "initContainers": [{"name": "first", "image": "first"}],
             "sidecars": [{"name": "agent", "image": "agent"}]}
    role = {"eks.amazonaws.com/role-arn": "arn:aws:iam::111122223333:role/topicfs"}
    install("topicfs", "extra", UNSCHEDULED | extra | {
        "certificatesSecret": "certs", "users": True, "replicas": 1,
        "security": {"configMap": "sso", "key": "file"}, "tlsSecret": "tls",
        "serviceAccount": {"create": True, "annotations": role},
        "ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv6", "IPv4"],
        "external": {"enabled": True, "domain": "example", "externalTrafficPolicy": "Local",
                     "loadBalancerSourceRanges": ["192.0.2.0/24"]}})
    (pod,) = wait_for_pods("extra", "broker", 1)
    spec = pod["spec"]
    account = fetch("extra", "serviceaccount", spec["serviceAccountName"])
    assert role.items() <= account["metadata"]["annotations"].items()
    assert_eq(["first", "broker", "agent"],
              [c["name"] for c in spec["initContainers"] + spec["containers"]])
    broker = spec["containers"][0]
    for value, found in (("extraEnv", broker["env"]), ("extraEnvFrom", broker["envFrom"]),
                         ("extraVolumes", spec["volumes"]),
                         ("extraVolumeMounts", broker["volumeMounts"])):
        assert extra[value][0] in found, value
    assert_eq("/etc/topicfs/security/file", variables_of(pod)["TOPICFS_SECURITY"])
    assert_eq(["sso"], [v["configMap"]["name"] for v in spec["volumes"] if v["name"] == "security"])
    services = fetch("extra", "services")["items"]
    assert_eq([["IPv6", "IPv4"]] * 3, [s["spec"]["ipFamilies"] for s in services])
    external = fetch("extra", "service", "topicfs-0-external")["spec"]
    assert_eq(("Local", ["192.0.2.0/24"]),
              (external["externalTrafficPolicy"], external["loadBalancerSourceRanges"]))


def check_reused_values():
    """With --reuse-values, the values that the previous chart lacked have no defaults."""
    old = shutil.copytree(CHART, f"{CASE_DIR}/old")
    with open(f"{CHART}/values.yaml") as f:
        write_file("old/values.yaml", re.sub(
            r"(?m)^(security|serviceAccount|extra\w+|initContainers|sidecars|ipFamil\w+|"
            r"minReadySeconds|terminationGracePeriodSeconds):.*\n(  .*\n)*", "", f.read()))
    with_defaults, without = (
        call("helm", "template", chart, "--set=certificatesSecret=c,anonymous=true").stdout
        for chart in (CHART, old))
    assert_eq(with_defaults, without)


def create_secrets():
    """Returns the authority of the gateways' certificate."""
    certs, tls = create_certificates("streams", 3), f"{CASE_DIR}/tls"
    call(TOPICFS, "cert", tls, f"gateway@*.{domain('streams')},{SERVICE}")
    for name, files in {
            "authority": {n: f"{certs}/{n}" for n in ("ca.pem", "ca.key")},
            "tls": {"tls.crt": f"{tls}/gateway.pem", "tls.key": f"{tls}/gateway.key"},
            "tokens": {"tokens": write_file("tokens", "annas-token 2001\n")},
            "security": {"security.properties": write_file(
                "security", "listener.name.external.tls=false\n")}}.items():
        create_secret("streams", name, files)
    return f"{tls}/ca.pem"


def check_objects():
    monitor = fetch("streams", "servicemonitor", "topicfs")

    def selected(kind, labels):
        return [item["metadata"]["name"] for item in fetch("streams", kind)["items"]
                if labels.items() <= item["metadata"]["labels"].items()]
    assert_eq(["topicfs-brokers"], selected("services", monitor["spec"]["selector"]["matchLabels"]))
    for service, pods in ("", BROKERS), ("-brokers", BROKERS), ("-1-external", ["topicfs-1"]):
        selector = fetch("streams", "service", f"topicfs{service}")["spec"]["selector"]
        assert_eq(pods, selected("pods", selector))


def url_of(name, path):
    return f"https://{name}.{domain('streams')}:8080{path}"


def check_brokers():
    listing = pod_file("streams", "topicfs-0", "cluster/brokers")
    for i, name in enumerate(BROKERS):
        assert f"id={i + 1} address={name}.{domain('streams')}:9311 state=up rack=zone0" in listing
    wait_for_200(f"https://{SERVICE}:8080/metrics", token="annas-token", context=context)
    assert_eq(401, http(url_of("topicfs-0", "/metrics"), None, context)[0])
    # The Secret `security` has turned TLS off for this listener.
    external = call("kcat", "-b", f"topicfs-0.{domain('streams')}:9094", "-L",
                    *login(2001, "annas-token", "SASL_PLAINTEXT")).stdout.decode()
    assert "topicfs-0.kafka.example:443" in external, external
    with open(f"/proc/{broker_pid('streams', 'topicfs-0')}/net/tcp6") as f:
        on_ipv6 = {int(port, 16) for port in re.findall(r" 0{32}:(\w+) 0{32}:0000 0A", f.read())}
    assert_eq({8080, 9092, 9094}, on_ipv6)
    assert_eq(201, http(url_of("topicfs-0", "/api/v1/topics"), "annas-token", context,
                        b'{"name": "orders"}')[0])
    produce(bootstrap, "orders", lines, *anna)
    # Only anna may describe the topic that she has created.
    orders = http(url_of("topicfs-0", "/api/v1/topics/orders"), "annas-token", context)[1]
    assert_eq("536870912", json.loads(orders)["config"]["segment.bytes"])


def check_mount():
    kubectl("-n", "streams", "rollout", "status", "daemonset/topicfs-mount", limit_s=POD_S)
    create({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "writer", "namespace": "streams"},
            "spec": {"restartPolicy": "Never", "securityContext": {"runAsUser": 2001},
                     "volumes": [{"name": "topics", "hostPath": {"path": "/run/topicfs"}}],
                     "containers": [{
                         "name": "writer", "image": "localhost/pause:1",
                         "command": ["sh", "-c", "echo a file >> /mnt/topicfs/topics/orders/0"],
                         "volumeMounts": [{"name": "topics", "mountPath": "/mnt",
                                           "mountPropagation": "HostToContainer"}]}]}})
    wait_for(lambda: fetch("streams", "pod", "writer")["status"]["phase"] == "Succeeded",
             "another pod writes to the mount")
    lines.append("a file")
    assert_consumes(bootstrap, "orders", lines, *anna)
    (pod,) = wait_for_pods("streams", "mount", 1)
    assert_eq(0, os.path.getsize(
        f"/proc/{broker_pid('streams', pod['metadata']['name'])}/root/certs/ca.key"))


def evict(name):
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    return call("kubectl", "create", "--raw", f"/api/v1/namespaces/streams/pods/{name}/eviction",
                "-f", "-", stdin=json.dumps(body).encode(), check=False)


def check_upgrade_with_a_broker_down():
    kubectl("cordon", "node")
    wait_for(lambda: not evict("topicfs-0").returncode, "the budget allows one eviction")
    wait_for(lambda: any(p["status"]["phase"] == "Pending" for p in wait_for_pods(
        "streams", "broker", 3)), "topicfs-0 cannot return")
    assert b"disruption budget" in evict("topicfs-1").stderr
    call("helm", "upgrade", "topicfs", CHART, "--namespace=streams", "--reuse-values",
         "--set=podAnnotations.revision=new")
    wait_for(lambda: "stop=needs-quorum" in pod_file("streams", "topicfs-2", "cluster/controller"),
             "the last pod is terminating, but keeps running")
    lines.append("during the upgrade")
    produce(bootstrap, "orders", lines[-1:], *anna)
    # Its replacement must get the new template.
    kubectl("-n", "streams", "delete", "pod", "topicfs-0")
    kubectl("uncordon", "node")
    wait_for_rollout("streams")
    for name in BROKERS:
        assert "write 'add" not in kubectl("-n", "streams", "logs", name)
        wait_for_200(url_of(name, "/readyz"), context=context)
    assert_consumes(bootstrap, "orders", lines, *anna)


def check_lost_quorum():
    """The remaining broker leaves the Service, but is not restarted."""
    kubectl("cordon", "node")
    kubectl("-n", "streams", "delete", "pod", "--now", "topicfs-1", "topicfs-2", limit_s=POD_S)
    wait_for(lambda: not is_ready(fetch("streams", "pod", "topicfs-0")), "topicfs-0 is not ready")
    assert_eq(200, http(url_of("topicfs-0", "/livez"), None, context)[0])


def delete_hung_pod():
    """Returns the pod's ID. Its namespace enforces the strictest Pod Security Standard."""
    wait_for_rollout("hung")
    os.kill(broker_pid("hung", "topicfs-0"), signal.SIGSTOP)
    uid = fetch("hung", "pod", "topicfs-0")["metadata"]["uid"]
    kubectl("-n", "hung", "delete", "pod", "topicfs-0", "--wait=false")
    return uid


def check_hung_pod_is_replaced(uid):
    wait_for(lambda: any(p["metadata"]["uid"] != uid and is_ready(p)
                         for p in fetch("hung", "pods")["items"]), "the hung pod is replaced")


enter_node(has_dns_cache=True)
BROKERS = [f"topicfs-{i}" for i in range(3)]
SERVICE = "topicfs.streams.svc.cluster.local"
prepare()
authority = create_secrets()
context = ssl.create_default_context(cafile=authority)
anna = (*login(2001, "annas-token", "SASL_SSL"), "-X", f"ssl.ca.location={authority}")
bootstrap = f"{SERVICE}:9092"
lines = [f"order {i}" for i in range(100)]
create_certificates("hung", 1)
install("topicfs", "hung", {"certificatesSecret": "certs", "anonymous": True, "replicas": 1,
                            "minReadySeconds": 0})
install("topicfs", "streams", REQUIRED | {
    "tlsSecret": "tls", "settings": {"num.partitions": 3, "log.segment.bytes": 1 << 29},
    "users": True, "security": {"secret": "security"}, "minReadySeconds": 0,
    "external": {"enabled": True, "domain": "kafka.example", "port": 443},
    "serviceMonitor": {"enabled": True, "tokenSecret": "metrics"},
    "mounts": {"enabled": True, "authoritySecret": "authority"}})
check_rejected_values()
check_text_stays_text()
check_extra_values()
check_reused_values()
hung = delete_hung_pod()
wait_for_rollout("streams")
check_objects()
check_brokers()
check_mount()
check_upgrade_with_a_broker_down()
check_hung_pod_is_replaced(hung)
check_lost_quorum()
