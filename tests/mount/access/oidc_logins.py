#!/usr/bin/env python3
# flags: slow
# Both gateways accept the tokens of an OIDC provider, map their groups, and follow its keys. They
# reject every other token, with the reason in the log.
import hmac

from t import *
from clients import *
from health import await_clear, await_problem
from kafka_wire import Connection, batch
from logins import list_users, write_users
from oidc import Key, Provider, encode, log_in
from web import Client, Web

if os.geteuid():
    skip("needs root")


def me(token):
    return Client(web.port, token).get("me")


def accepted(token):
    assert_eq(200, me(token).status)
    via = Connection(kafka.port)
    assert isinstance(log_in(via, token), int)
    return via


def rejected(token, reason):
    answer = me(token)
    assert answer.status == 401 and reason in answer.json["detail"], answer
    assert reason in log_in(Connection(kafka.port), token)
    with open(LOG, encoding="utf-8") as f:
        said = f.read()
    for name in "http", "kafka":
        assert re.search(f"topicfs {name}: rejected a token from 127.0.0.1: .*{reason}", said)
    assert token.rsplit(".", 1)[0] not in said


def check_rejections():
    claims, key = provider.claims("anna"), provider.keys[0]
    rejected(provider.token("anna", -5), "the token expired")
    rejected(f"{encode({'alg': 'none'})}.{encode(claims)}.", "not signed")
    rejected(provider.token("anna", aud=["other"]), "not in oidc.audience")
    rejected(provider.token("anna", iss="https://other.example"), "not oidc.issuer")
    rejected(provider.token("anna", nbf=claims["exp"] - 60), "not valid yet")
    rejected(provider.token("anna", exp=None), "no expiry time")
    rejected(provider.token("anna uid=0"), "cannot contain whitespace")
    rejected(key.sign(claims, alg="RS512"), "not in oidc.algorithms")
    text = f"{encode({'alg': 'HS256', 'kid': 'first'})}.{encode(claims)}"
    rejected(f"{text}.{encode(hmac.digest(key.public['n'].encode(), text.encode(), 'sha256'))}",
             "not in oidc.algorithms")
    other = Key("first")
    rejected(other.sign(claims, jwk=other.public), "not signed with a key of the provider")
    assert "authorization ID" in log_in(Connection(kafka.port), provider.token("anna"), "bob")
    assert_eq([], list_users())
    too_long = Client(web.port).ask("POST", "sign-in", "", {"Content-Length": "1000000"})
    assert_eq(413, too_long.status)


def check_users():
    rejected(provider.token("root"), "no token can log in")
    assert_errno("EINVAL", write_users, "root uid=auto")
    accepted(provider.token("daemon", aud=["account", "topicfs"]))
    assert_eq(["daemon uid=2000000000 gid=2000000000 groups= credentials="], list_users())
    write_users("admin uid=0\nbob uid=1002")
    rejected(provider.token("admin"), "no token can log in")
    assert_eq(1002, me(provider.token("bob")).json["uid"])

    make_topic("t")
    with open(MNT + "/cluster/acls", "ab", buffering=0) as f:
        f.write(b"allow Group:2000 all topic t\n")
    for roles, status, error in (["other", "/billing"], 201, 0), (["other"], 403, 29):
        token = provider.token("bob", realm={"roles": roles})
        assert_eq(status, Client(web.port, token).post("topics/t/messages", {"value": "x"}).status)
        assert_eq(error, accepted(token).produce(b"t", batch([b"x"])))

    # A connection keeps its user and groups.
    assert "another user" in log_in(accepted(provider.token("bob")), provider.token("daemon"))
    member = provider.token("bob", realm={"roles": "/billing"})
    assert_eq(None, log_in(accepted(member), provider.token("bob")))


def check_keys():
    old = provider.token("bob")
    provider.keys = [Key("second", "ES256")]
    accepted(provider.token("bob"))
    provider.is_down = True
    expect_log("cannot fetch the keys of the OIDC provider, so the previous ones stay in use")
    assert_eq(503, me(old).status)
    assert_eq(None, log_in(Connection(kafka.port), old))
    accepted(provider.token("bob"))
    for gateway in kafka, web:
        await_problem("oidc-unavailable", f"brokers/1/{gateway.name}:{gateway.port}")
    assert_errors_line("EHOSTUNREACH .*failed requests for OIDC keys")
    provider.is_down = False
    assert_eq(401, me(old).status)
    await_clear("oidc-unavailable", f"brokers/1/http:{web.port}")


allow_log("rejected a token")
provider = Provider()
options = provider.options("oidc.groups.claim=realm.roles", "oidc.group=/billing:2000")
with Broker(), Kafka(*options) as kafka, Web(*options) as web:
    check_rejections()
    check_users()
    check_keys()
