"""EC2 on loopback, with one Multi-Attach volume. Requests and answers are checked against AWS's own model of the API in botocore."""

import re
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import parse_qsl

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.session import get_session

MODEL = get_session().get_service_model("ec2")
CREDENTIALS = Credentials("test-key", "test-secret")
REGION, VOLUME = "eu-test-1", "vol-0123"
NEXT_STATE = {"creating": "available", "attaching": "attached", "detaching": "detached"}


def check_parameter(shape: Any, name: str, value: str) -> None:
    for part in name.split("."):
        if part.isdigit():
            shape = shape.member
        else:
            shape = {member.serialization.get("name", key).lower(): member for key, member in shape.members.items()}[part.lower()]
    assert re.fullmatch({"integer": r"\d+", "boolean": "true|false", "string": ".+"}[shape.type_name], value)
    assert value in shape.metadata.get("enum", [value])


def xml(shape: Any, value: Any) -> str:
    if isinstance(value, dict):
        parts = [(shape.members[key], each) for key, each in value.items()]
    elif isinstance(value, list):
        parts = [(shape.member, each) for each in value]
    else:
        assert value in shape.metadata.get("enum", [value])
        return str(value)
    return "".join("<{0}>{1}</{0}>".format(member.serialization["name"], xml(member, each)) for member, each in parts)


class Ec2(HTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.state, self.is_throttling, self.detaches = "creating", True, True
        self.attachments: dict[str, str] = {}
        self.calls: dict[str, dict[str, str]] = {}

    def volume(self) -> dict[str, Any]:
        attachments = [{"InstanceId": instance, "State": state} for instance, state in self.attachments.items()]
        return {"VolumeId": VOLUME, "State": self.state, "Attachments": attachments, "MultiAttachEnabled": "true"}

    def act(self, action: str, parameters: dict[str, str]) -> dict[str, Any]:
        """Changes take effect after one look at them."""
        self.calls[action] = parameters
        if action == "DescribeVolumes":
            answer, self.state = {"Volumes": [self.volume()]}, NEXT_STATE.get(self.state, self.state)
            if self.detaches:
                self.attachments = {instance: NEXT_STATE.get(state, state) for instance, state in self.attachments.items()}
            return answer
        if action in ("AttachVolume", "DetachVolume"):
            self.attachments[parameters["InstanceId"]] = action[:6].lower() + "ing"
            return {"VolumeId": VOLUME}
        return {"CreateVolume": self.volume(), "CreateSnapshot": {"SnapshotId": "snap-0456"}}.get(action, {})


class Handler(BaseHTTPRequestHandler):
    server: Ec2

    def is_signed(self, body: bytes) -> bool:
        names, signature = re.findall(r"SignedHeaders=(.*), Signature=(.*)", self.headers["authorization"])[0]
        headers = {name: self.headers[name] for name in names.split(";")}
        request = AWSRequest("POST", f"http://{headers['host']}{self.path}", headers, body)
        request.context["timestamp"], signer = headers["x-amz-date"], SigV4Auth(CREDENTIALS, "ec2", REGION)
        expected = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
        return (signature, headers["x-amz-content-sha256"]) == (expected, signer.payload(request))

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        parameters = dict(parse_qsl(body.decode()))
        operation = MODEL.operation_model(parameters.pop("Action"))
        assert parameters.pop("Version") == MODEL.api_version and set(operation.input_shape.required_members) <= set(parameters)
        for name, value in parameters.items():
            check_parameter(operation.input_shape, name, value)
        if not self.is_signed(body):
            self.refuse(401, "AuthFailure")
        elif self.server.is_throttling:
            self.server.is_throttling = False
            self.refuse(503, "RequestLimitExceeded")
        elif parameters.get("VolumeId", VOLUME) != VOLUME:
            self.refuse(400, "InvalidVolume.NotFound")
        else:
            answer, name = xml(operation.output_shape, self.server.act(operation.name, parameters)), f"{operation.name}Response"
            self.answer(200, f'<{name} xmlns="{MODEL.metadata["xmlNamespace"]}"><requestId>1</requestId>{answer}</{name}>')

    def refuse(self, status: int, code: str) -> None:
        self.answer(status, f"<Response><Errors><Error><Code>{code}</Code><Message>no</Message></Error></Errors></Response>")

    def answer(self, status: int, text: str) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f'<?xml version="1.0" encoding="UTF-8"?>\n{text}'.encode())
