#!/usr/bin/env python3
# flags: timeout=900 long=java-clients
# With Keycloak as the provider, librdkafka, the Java client and a browser log in as the manual
# describes. Their groups decide their permissions, and the Java client outlives its tokens.
import glob
import json
import tempfile
import urllib.parse
import urllib.request

from three import *
from browser import Browser
from clients import *
from confluent_kafka import Consumer, TopicPartition
from java_apps import JAVA, SOURCE
from logins import list_users
from web import Client, Web

if os.geteuid():
    skip("needs root")
PORT, WEB_PORT = free_ports(2)
ISSUER = f"http://127.0.0.1:{PORT}/realms/company"
TOKEN_URL = ISSUER + "/protocol/openid-connect/token"
MAPPERS = [
    {"name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
     "config": {"included.custom.audience": "topicfs", "access.token.claim": "true"}},
    {"name": "groups", "protocol": "openid-connect",
     "protocolMapper": "oidc-group-membership-mapper",
     "config": {"claim.name": "groups", "full.path": "false", "access.token.claim": "true"}}]
SERVICE = {"secret": "secret", "serviceAccountsEnabled": True}
REALM = {
    "realm": "company", "enabled": True, "accessTokenLifespan": 20, "groups": [{"name": "billing"}],
    "clients": [
        {"clientId": "biller", "protocolMappers": MAPPERS} | SERVICE,
        {"clientId": "shipper", "protocolMappers": MAPPERS} | SERVICE,
        {"clientId": "stranger"} | SERVICE,
        {"clientId": "console", "publicClient": True, "protocolMappers": MAPPERS,
         "redirectUris": [f"http://127.0.0.1:{WEB_PORT}/"],
         "attributes": {"pkce.code.challenge.method": "S256"}}],
    "users": [
        {"username": "service-account-biller", "serviceAccountClientId": "biller", "enabled": True,
         "groups": ["billing"]},
        {"username": "anna", "enabled": True, "groups": ["billing"], "email": "anna@example.com",
         "firstName": "A", "lastName": "B",
         "credentials": [{"type": "password", "value": "annas-password"}]}]}


def save(name, text):
    with open(name, "w", encoding="utf-8") as f:
        f.write(text)


def token_of(client):
    form = {"grant_type": "client_credentials", "client_id": client, "client_secret": "secret"}
    try:
        with urllib.request.urlopen(TOKEN_URL, urllib.parse.urlencode(form).encode(), 60) as got:
            return json.load(got)["access_token"]
    except OSError:
        return None


@contextlib.contextmanager
def keycloak():
    # Its script does not accept the space in the case's directory.
    with tempfile.TemporaryDirectory() as home, open("keycloak.log", "wb") as log:
        run("tar", "-xf", *glob.glob(SOURCE + "/build/kafka-keycloak/*.tar.gz"),
            "--strip-components=1", cwd=home, limit_s=120)
        os.makedirs(home + "/data/import")
        save(home + "/data/import/company-realm.json", json.dumps(REALM))
        process = subprocess.Popen(
            [home + "/bin/kc.sh", "start-dev", "--import-realm", "--http-host=127.0.0.1",
             f"--http-port={PORT}"], stdout=log, stderr=log, start_new_session=True,
            env=os.environ | {"JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1"})
        try:
            wait_until(lambda: process.poll() is not None or token_of("biller"), 500, "it starts")
            assert process.poll() is None, "see keycloak.log"
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def check_java():
    module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLogin"
    save("client.properties", f"""bootstrap.servers={kafka.address}
security.protocol=SASL_PLAINTEXT
sasl.mechanism=OAUTHBEARER
sasl.oauthbearer.token.endpoint.url={TOKEN_URL}
sasl.login.callback.handler.class={module}CallbackHandler
sasl.jaas.config={module}Module required clientId="biller" clientSecret="secret";
""")
    metrics = run(*JAVA, f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={TOKEN_URL}", "-cp",
                  SOURCE + "/build/kafka-java/*", "org.apache.kafka.tools.ProducerPerformance",
                  "--topic", "bills", "--num-records", "2500", "--record-size", "1", "--throughput",
                  "50", "--producer.config", "client.properties", "--print-metrics",
                  cwd=CASE_DIR, limit_s=300).decode()
    assert_eq(2500, read("bills/0").count(b"\n"))
    counts = dict(re.findall(r"producer-metrics:([\w-]+):\S+ +: (\S+)", metrics))
    print({name: value for name, value in counts.items() if "auth" in name or "close" in name})
    assert float(counts["successful-reauthentication-total"]) > 0
    assert_eq(0, float(counts["failed-reauthentication-total"]))


def consume(client):
    """Returns the first message or error."""
    consumer = Consumer({
        "bootstrap.servers": kafka.address, "group.id": client,
        "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": TOKEN_URL,
        "sasl.oauthbearer.client.id": client, "sasl.oauthbearer.client.secret": "secret"})
    consumer.subscribe(["bills"], on_assign=lambda c, _: c.assign([TopicPartition("bills", 0, 0)]))
    with contextlib.closing(consumer):
        return consumer.poll(120)


def check_browser():
    with Browser(web.port) as page:
        page.go("#/topics")
        page.click("Use single sign-on")
        page.fill("Username or email", "anna")
        page.fill("Password", "annas-password")
        page.click("Sign In")
        page.see("bills")
        page.complaints()  # Those of Keycloak's page.
        token = page.js("return sessionStorage.getItem('token')")
        assert_eq(200, Client(web.port, token).get("topics/bills/messages?timeout=0").status)
        wait_until(lambda: page.js("return sessionStorage.getItem('token')") != token, 90,
                   "the console renews its token")


allow_log("rejected a token")
save("security", f"""oidc.issuer={ISSUER}
oidc.audience=topicfs
oidc.allow.any.account=true
oidc.user.claim=preferred_username
oidc.group=billing:2000
oidc.client.id=console
""")
OPTIONS = ("--users", "--security", "security")
with (keycloak(), Broker(), Kafka(*OPTIONS, direct=True) as kafka,
      Web(*OPTIONS, listen=f"127.0.0.1:{WEB_PORT}") as web):
    os.mkdir(topic("bills"), 0o700)
    append("../cluster/acls", b"allow Group:2000 all topic bills\n")
    check_java()
    assert_eq(0, consume("biller").offset())
    assert_eq("TOPIC_AUTHORIZATION_FAILED", consume("shipper").error().name())
    assert "not in oidc.audience" in Client(web.port, token_of("stranger")).get("me").json["detail"]
    check_browser()
    assert_eq(["anna", "service-account-biller", "service-account-shipper"],
              [line.split()[0] for line in list_users()])
