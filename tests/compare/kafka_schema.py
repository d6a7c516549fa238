"""Encodes any Kafka request and decodes any response, from the message definitions in the jar of
Kafka's Java client (build/kafka-java). A message is a dict with the definition's field names.
Missing fields get their defaults, and fields that a version lacks are left out."""
import functools
import glob
import io
import json
import os
import re
import socket
import struct
import zipfile

FORMS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "int64": "q",
         "float64": "d"}
NO_ID = bytes(16)


@functools.cache
def definitions():
    jar, = glob.glob(os.environ["SOURCE"] + "/build/kafka-java/kafka-clients-*.jar")
    with zipfile.ZipFile(jar) as files:
        texts = [files.read(name).decode() for name in files.namelist()
                 if re.fullmatch(r"common/message/\w+\.json", name)]
    messages = [json.loads(re.sub(r"(?m)^\s*//.*", "", text)) for text in texts]
    return {message["name"]: message for message in messages}


def api_names():
    """Maps API keys to names."""
    return {d["apiKey"]: name.removesuffix("Request") for name, d in definitions().items()
            if d["type"] == "request"}


def within(versions, version):
    if versions in (None, "none"):
        return False
    first, _, last = versions.rstrip("+").partition("-")
    return int(first) <= version and (versions.endswith("+") or version <= int(last or first))


def varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


class Codec:
    """One version of one message."""

    def __init__(self, name, version):
        self.message, self.version = definitions()[name], version
        self.is_flexible = within(self.message["flexibleVersions"], version)
        self.common = {s["name"]: s["fields"] for s in self.message.get("commonStructs", [])}

    def fields(self, field, kind, tagged):
        return [f for f in field.get("fields") or self.common.get(kind, [])
                if within(f["versions"], self.version) and
                within(f.get("taggedVersions"), self.version) == tagged]

    def default(self, field):
        kind, text = field["type"], str(field.get("default", ""))
        if text == "null" and within(field.get("nullableVersions"), self.version):
            return None
        if kind in FORMS:
            return text.lower() == "true" if kind == "bool" else int(text or "0", 0)
        if kind.startswith("[]"):
            return []
        return {"string": "" if text == "null" else text, "uuid": NO_ID, "bytes": b"",
                "records": b""}.get(kind, {})

    def put_length(self, length, form):
        return varint(length + 1) if self.is_flexible else struct.pack(">" + form, length)

    def put(self, field, kind, value):
        if kind in FORMS:
            return struct.pack(">" + FORMS[kind], value)
        if kind == "uuid":
            return value
        if kind in ("string", "bytes", "records"):
            data = value.encode() if isinstance(value, str) else value
            return (self.put_length(-1 if data is None else len(data),
                                    "h" if kind == "string" else "i") + (data or b""))
        if kind.startswith("[]"):
            return (self.put_length(-1 if value is None else len(value), "i") +
                    b"".join(self.put(field, kind[2:], element) for element in value or []))
        prefix = b""
        if kind == field["type"] and within(field.get("nullableVersions"), self.version):
            if value is None:
                return b"\xff"
            prefix = b"\x01"
        known = {f["name"] for f in field.get("fields") or self.common.get(kind, [])}
        assert set(value) <= known, f"{self.message['name']} has no {set(value) - known}"
        return prefix + b"".join(
            self.put(f, f["type"], value.get(f["name"], self.default(f)))
            for f in self.fields(field, kind, False)) + (b"\0" if self.is_flexible else b"")

    def encode(self, value):
        return self.put(self.message, "", value)

    @staticmethod
    def take(data, size):
        taken = data.read(size)
        if len(taken) != size:
            raise ValueError("the message is too short")
        return taken

    def get_varint(self, data):
        byte, = self.take(data, 1)
        return byte if byte < 128 else byte & 127 | self.get_varint(data) << 7

    def get_length(self, data, field, kind):
        length = (self.get_varint(data) - 1 if self.is_flexible else
                  self.get(data, field, "int16" if kind == "string" else "int32"))
        if length < 0 and not within(field.get("nullableVersions"), self.version):
            raise ValueError(f"{field['name']} must not be null")
        return length

    def get(self, data, field, kind):
        if kind in FORMS:
            form = struct.Struct(">" + FORMS[kind])
            return form.unpack(self.take(data, form.size))[0]
        if kind == "uuid":
            return self.take(data, 16)
        if kind in ("string", "bytes", "records") or kind.startswith("[]"):
            length = self.get_length(data, field, kind)
            if length < 0:
                return None
            if kind.startswith("[]"):
                return [self.get(data, field, kind[2:]) for _ in range(length)]
            value = self.take(data, length)
            return value.decode() if kind == "string" else value
        if (kind == field["type"] and within(field.get("nullableVersions"), self.version) and
                self.get(data, field, "int8") < 0):
            return None
        value = {f["name"]: self.get(data, f, f["type"]) for f in self.fields(field, kind, False)}
        tagged = {int(f["tag"]): f for f in self.fields(field, kind, True)}
        value |= {f["name"]: self.default(f) for f in tagged.values()}
        for _ in range(self.get_varint(data) if self.is_flexible else 0):
            f = tagged[self.get_varint(data)]
            value[f["name"]] = self.whole(self.take(data, self.get_varint(data)), f, f["type"])
        return value

    def whole(self, encoded, field, kind):
        data = io.BytesIO(encoded)
        value = self.get(data, field, kind)
        if data.read(1):
            raise ValueError(f"{field['name']} is followed by more bytes")
        return value

    def decode(self, encoded):
        """Raises ValueError unless the bytes are exactly one valid message."""
        return self.whole(encoded, self.message, "")


class Client:
    """A connection that opens again after the server has closed it."""

    def __init__(self, address):
        host, port = address.split(":")
        self.address, self.socket = (host, int(port)), None

    def close(self):
        if self.socket:
            self.socket.close()
        self.socket = None

    def ask(self, api, version, **fields):
        """Returns the response, or None if the server closes the connection."""
        request = Codec(api + "Request", version)
        tags = b"\0" if request.is_flexible else b""
        frame = (struct.pack(">hhih", request.message["apiKey"], version, 77, 6) + b"client" +
                 tags + request.encode(fields))
        self.socket = self.socket or socket.create_connection(self.address, 15)
        try:
            self.socket.sendall(struct.pack(">i", len(frame)) + frame)
            with self.socket.makefile("rb") as responses:
                response = responses.read(int.from_bytes(responses.read(4)))
        except ConnectionError:
            response = b""
        if not response:
            self.close()
            return None
        header = struct.pack(">i", 77) + (b"" if api == "ApiVersions" else tags)
        if not response.startswith(header):
            raise ValueError("the response has the wrong header")
        return Codec(api + "Response", version).decode(response[len(header):])
