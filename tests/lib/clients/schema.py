"""Validates responses of `topicfs http` against its specification, programs/http/openapi.json."""
import json
import os
import re
import sys

sys.path.append(os.environ["SOURCE"] + "/build/registry-client")
import jsonschema

from t import fail

with open(os.environ["SOURCE"] + "/programs/http/openapi.json", encoding="utf-8") as source:
    TEXT = source.read()
PUBLISHED = json.loads(TEXT)
# Clients must accept new fields, but this release must document every field that it returns.
DOC = json.loads(TEXT.replace('"x-lists-all-fields": true', '"additionalProperties": false'))
seen = set()  # (path, method, status) of every response


def resolved(part, doc=DOC):
    while "$ref" in part:
        found = doc
        for name in part["$ref"].removeprefix("#/").split("/"):
            found = found[name]
        part = found
    return part


def forbids_new_fields(part):
    if isinstance(part, dict):
        part = resolved(part, PUBLISHED)
        return part.get("additionalProperties") is False or forbids_new_fields([*part.values()])
    return isinstance(part, list) and any(map(forbids_new_fields, part))


def fault(schema, value):
    """Returns the reason why the value is invalid, or None."""
    checker = jsonschema.Draft202012Validator({**schema, "components": DOC["components"]})
    return jsonschema.exceptions.best_match(checker.iter_errors(value))


def path_of(path):
    """Returns the path template of the specification that matches this path, or None."""
    path = path.split("?")[0]
    for pattern in DOC["paths"]:
        if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", pattern.replace("{key}", "[^/]*")), path):
            return pattern
    return None


def check(method, path, answer):
    """Checks the status, content type and body of a response against the specification."""
    pattern = path_of(path)
    operation = DOC["paths"][pattern].get(method.lower()) if pattern else None
    what = f"{method} {path}: {answer!r}"
    if operation is None:
        # The response must be a console file or a problem document.
        if answer.status < 400 and path.startswith("/api/"):
            fail(f"{what}: the call is not described")
        if answer.status >= 400 and fault({"$ref": "#/components/schemas/Problem"}, answer.json):
            fail(f"{what}: no problem")
        return
    status = str(answer.status)
    responses = operation["responses"]
    if status not in responses and answer.status < 400:
        fail(f"{what}: the status is not described")
    response = resolved(responses.get(status, responses.get("default")))
    seen.add((pattern, method, status))
    if "content" not in response:
        if answer.body:
            fail(f"{what}: a body is not described")
        return
    kind = answer.headers.get_content_type()
    if kind not in response["content"]:
        fail(f"{what}: {kind} is not described")
    if kind.endswith("json"):
        wrong = fault(response["content"][kind]["schema"], answer.json)
        if wrong:
            fail(f"{what}: {wrong.message} at {wrong.json_path}")
