"""Passes HTTP requests on to moto, and adds accounts, the call log and injected faults."""

import functools
import json
import re
import sys
import traceback
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC
from email.message import Message
from email.utils import format_datetime
from http import HTTPStatus
from io import BytesIO
from typing import Any
from urllib.parse import parse_qsl
from uuid import uuid4
from xml.sax.saxutils import escape

import moto.core.responses
from moto.core.base_backend import BackendDict
from moto.core.exceptions import ServiceException
from moto.core.request import Request as MotoRequest
from moto.events.responses import EventsHandler
from moto.sqs.responses import SQSResponse
from moto.sts.responses import TokenResponse

import autoscaling
import clock
import recorded
import shortcuts
import states
from account import Account, account
from chunked import unpacked
from ebs import LocalEBS
from ec2 import LocalEC2
from s3 import LocalS3
from s3_request import s3_call

# moto lists the thousand methods of its EC2 class for every call, so the list is cached.
moto.core.responses.method_names_from_class = functools.cache(moto.core.responses.method_names_from_class)

# moto takes a lock for all accounts whenever it looks one up, and calls would mostly wait for it. Only a new account
# needs the lock.
look_up_or_make = BackendDict.__getitem__
BackendDict.__getitem__ = lambda self, account_id: self.get(account_id) or look_up_or_make(self, account_id)

SERVICES = {
    "ebs": LocalEBS,
    "ec2": LocalEC2,
    "events": EventsHandler,
    "s3": LocalS3,
    "sqs": SQSResponse,
    "sts": TokenResponse,
}

CREDENTIAL = re.compile(r"Credential=(\d{12})/\d+/([^/]+)/([^/]+)/")
VOLUME_ID = re.compile(r"<volumeId>([^<]+)</volumeId>")
ERROR_CODE = re.compile(rb"<Code>([^<]+)</Code>")
# Headers that the server writes itself. moto's values are dropped.
OF_THE_SERVER = {"connection", "content-length", "content-type", "date", "server", "transfer-encoding"}


@dataclass
class Request:
    method: str
    path: str
    query: str
    headers: Message
    body: bytes


@dataclass
class Answer:
    status: int
    content_type: str
    body: bytes
    headers: dict[str, str] = field(default_factory=dict)
    # The time on the account's clock, if an account answered.
    date: str | None = None
    # The length of the object in a HEAD request, because the answer has no body.
    length: int | None = None
    # The connection breaks in the middle of the body.
    truncated: bool = False


class MotoServerRequest(MotoRequest):
    # This makes moto leave the Date header to the server.
    from_wsgi_server = True


def handle(request: Request) -> Answer | None:
    """Answers a call. `None` means that the connection breaks without an answer."""
    credential = CREDENTIAL.search(request.headers.get("Authorization", ""))
    if not credential:
        return xml_error("AuthFailure", "The access key id must be a 12-digit account number.", 401)
    owner, region, service = account(credential[1]), credential[2], credential[3]
    if service == "lambda":
        # No stack is deployed here.
        missing = {"X-Amzn-ErrorType": "ResourceNotFoundException"}
        return Answer(404, "application/json", b'{"Type": "User", "Message": "Function not found"}', missing)
    if service not in SERVICES and service not in ("autoscaling", "states"):
        return xml_error("UnknownService", f"The local AWS has no {service}.", 404)

    if service == "s3":
        try:
            request.body = unpacked(request.headers, request.body)
        except ValueError as error:
            return error_answer(request, "IncompleteBody", str(error), 400)
    action, params = call_of(request, service)
    process = request.headers.get("X-Amz-Security-Token")
    call = owner.begin(action, region, params, process)
    if not call:
        return None
    effect = owner.take_fault(action, region, params, request.body)
    if not effect and process and owner.weather:
        effect = owner.weather.effect(service, action)
    # A call whose answer is lost has still been carried out.
    call["performed"] = not (effect.get("error") or effect.get("dropped"))
    answer = perform(request, owner, service, call, effect)
    if answer:
        answer.date = format_datetime(owner.now().replace(tzinfo=UTC), usegmt=True)
    call["status"] = answer and answer.status
    call["error"] = answer and error_code(answer)
    call["ended"] = clock.now()
    clock.finish_call()
    return answer


def call_of(request: Request, service: str) -> tuple[str, dict[str, Any]]:
    if service == "ebs":
        return ebs_call(request)
    if service == "s3":
        return s3_call(request.method, request.path, request.query, request.headers)
    body = request.body.decode(errors="replace")
    target = request.headers.get("X-Amz-Target")
    if target:
        return target.rpartition(".")[2], json.loads(body or "{}")
    params = dict(parse_qsl(body or request.query, keep_blank_values=True))
    return params.get("Action", ""), params


def ebs_call(request: Request) -> tuple[str, dict[str, Any]]:
    """EBS's calls have paths, while those of other services have names."""
    _, _, *rest = request.path.split("/")
    match request.method, rest:
        case "GET", [snapshot, "blocks"]:
            return "ListSnapshotBlocks", {"SnapshotId": snapshot}
        case "GET", [snapshot, "blocks", index]:
            return "GetSnapshotBlock", {"SnapshotId": snapshot, "BlockIndex": index}
        case "PUT", [snapshot, "blocks", index]:
            return "PutSnapshotBlock", {"SnapshotId": snapshot, "BlockIndex": index}
        case "POST", []:
            return "StartSnapshot", json.loads(request.body)
        case "POST", ["completion", snapshot]:
            return "CompleteSnapshot", {"SnapshotId": snapshot}
    return f"{request.method} {request.path}", {}


def perform(
    request: Request, owner: Account, service: str, call: dict[str, Any], effect: dict[str, Any]
) -> Answer | None:
    delay = effect.get("delay_ms", 0) / 1000
    if delay and effect.get("when", "before") == "before":
        clock.sleep(delay)
    if error := effect.get("error"):
        is_denial = error["code"] == "UnauthorizedOperation"
        default = recorded.denial(call["action"]) if is_denial else f"{error['code']}, as the scenario has it"
        return error_answer(request, error["code"], error.get("message", default), error.get("status", 400), error.get("reason"))
    if effect.get("dropped"):
        return None

    late, lost = effect.get("late"), effect.get("lost")
    with owner.lock:
        owner.late_seconds = late["seconds"] if late else 0.0
        owner.odd_pages = effect.get("pages")
        try:
            with owner.past_shown(service, call, effect.get("lag_ms", 0)):
                answer = ask(request, owner, service, call["params"])
        finally:
            owner.late_seconds, owner.odd_pages = 0.0, None
        if not error_code(answer):
            # Tests sort calls by this time, and a simulated clock may not have moved since the last one.
            call["done"] = owner.last_done = max(clock.now(), owner.last_done + 1e-6)
        if call["action"] == "PutEvents" and answer.status == 200:
            keep_events(owner, call["params"], answer)
        if call["action"] == "CreateVolume" and answer.status == 200:
            call["made"] = VOLUME_ID.search(answer.body.decode())[1]

    if effect.get("when") == "after":
        clock.sleep(delay)
    if late or lost == "connection":
        return None
    if lost:
        return error_answer(request, "InternalError", "An internal error has occurred", int(lost))
    answer.truncated = effect.get("truncated", False)
    return answer


def ask(request: Request, owner: Account, service: str, params: dict[str, Any]) -> Answer:
    """The account's groups move on before and after each call, so that no state between two calls is missed."""
    if owner.groups:
        owner.groups.move_on()
    if service == "autoscaling":
        status, text = autoscaling.answer(owner, params)
        answer = Answer(status, "text/xml", text.encode())
    elif service == "states":
        status, body = states.answer(owner, *call_of(request, service))
        answer = Answer(status, default_content_type(request), json.dumps(body).encode())
    else:
        answer = ask_directly(request, owner, params) or ask_moto(request, owner, service)
    if owner.groups:
        owner.groups.move_on()
    return answer


def ask_directly(request: Request, owner: Account, params: dict[str, Any]) -> Answer | None:
    """`None` if the call has no shortcut, or if it fails. These calls only read, so moto can repeat them for the error."""
    region = CREDENTIAL.search(request.headers["Authorization"])[2]
    with suppress(ServiceException):
        if params.get("Action") in shortcuts.LISTINGS:
            return Answer(200, default_content_type(request), shortcuts.listing(owner.id, region, params))
        if request.method == "GET" and "BlockIndex" in params:
            data, headers = shortcuts.block(owner.id, region, params, request.query)
            return Answer(200, headers.pop("Content-Type"), data, headers)
    return None


def ask_moto(request: Request, owner: Account, service: str) -> Answer:
    environ = {
        "REQUEST_METHOD": request.method,
        "PATH_INFO": request.path,
        "QUERY_STRING": request.query,
        "SERVER_NAME": "127.0.0.1",
        "SERVER_PORT": "80",
        "wsgi.url_scheme": "http",
        "wsgi.input": BytesIO(request.body),
        # This makes werkzeug read the body at once.
        "wsgi.input_terminated": True,
        "CONTENT_TYPE": request.headers.get("Content-Type", ""),
        "CONTENT_LENGTH": str(len(request.body)),
    }
    for name in request.headers:
        # A list may come as several headers of one name.
        environ[f"HTTP_{name.upper().replace('-', '_')}"] = ",".join(request.headers.get_all(name))
    # moto selects the account by this header.
    environ["HTTP_X_MOTO_ACCOUNT_ID"] = owner.id
    try:
        status, headers, body = SERVICES[service].dispatch(MotoServerRequest(environ))
    except NotImplementedError as error:
        # EC2 gives this answer to an unknown filter. moto also raises this error for filters that it lacks.
        if "filter" in str(error).lower():
            return error_answer(request, "InvalidParameterValue", f"The filter is invalid: {error}", 400)
        return error_answer(request, "InvalidAction", str(error), 400)
    except Exception as error:
        # This is a gap in moto, and not an answer that the real AWS could give. So print a trace.
        traceback.print_exc(file=sys.stderr)
        return error_answer(request, "InternalError", f"moto failed: {error!r}", 500)
    said = {name.lower(): str(value) for name, value in headers.items()}
    content_type = said.get("content-type") or default_content_type(request)
    length = int(said["content-length"]) if request.method == "HEAD" and "content-length" in said else None
    kept = {name: value for name, value in said.items() if name not in OF_THE_SERVER}
    return Answer(int(status), content_type, body.encode() if isinstance(body, str) else body, kept, length=length)


def keep_events(owner: Account, params: dict[str, Any], answer: Answer) -> None:
    for entry, result in zip(params["Entries"], json.loads(answer.body)["Entries"], strict=True):
        if "ErrorCode" not in result:
            owner.events.append({**entry, "Detail": json.loads(entry["Detail"])})


def default_content_type(request: Request) -> str:
    if request.headers.get("X-Amz-Target"):
        return "application/x-amz-json-1.1"
    return "application/json" if is_for_ebs(request) else "text/xml;charset=UTF-8"


def is_for_ebs(request: Request) -> bool:
    return "/ebs/" in request.headers.get("Authorization", "")


def error_answer(request: Request, code: str, message: str, status: int, reason: str | None = None) -> Answer:
    if "/s3/" in request.headers.get("Authorization", ""):
        return s3_error(code, message, status)
    # Both services speak the Query protocol.
    if any(f"/{service}/" in request.headers.get("Authorization", "") for service in ("autoscaling", "sts")):
        return Answer(status, "text/xml", autoscaling.error_text(code, message).encode())
    if request.headers.get("X-Amz-Target") or is_for_ebs(request):
        body = json.dumps({"__type": code, "message": message} | ({"Reason": reason} if reason else {}))
        return Answer(status, default_content_type(request), body.encode())
    return xml_error(code, message, status)


def xml_error(code: str, message: str, status: int) -> Answer:
    body = (
        '<?xml version="1.0" encoding="UTF-8"?>\n'
        f"<Response><Errors><Error><Code>{escape(code)}</Code><Message>{escape(message)}</Message></Error></Errors>"
        f"<RequestID>{uuid4()}</RequestID></Response>"
    )
    return Answer(status, "text/xml;charset=UTF-8", body.encode())


def s3_error(code: str, message: str, status: int) -> Answer:
    content = f"<Code>{escape(code)}</Code><Message>{escape(message)}</Message><RequestId>{uuid4()}</RequestId>"
    body = f'<?xml version="1.0" encoding="UTF-8"?>\n<Error>{content}</Error>'
    return Answer(status, "application/xml", body.encode())


def error_code(answer: Answer) -> str | None:
    # S3 may notice that an upload cannot be completed after it has already answered with status 200.
    if answer.status < 400 and b"<Error>" not in answer.body[:100]:
        return None
    if answer.body and "json" in answer.content_type:
        return json.loads(answer.body).get("__type", "").rpartition("#")[2]
    found = ERROR_CODE.search(answer.body)
    # The answer to HEAD has only a status.
    return found[1].decode() if found else HTTPStatus(answer.status).phrase.replace(" ", "")
