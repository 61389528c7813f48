"""The common part of all corrected S3 calls: the account, its buckets, answers and pages."""

from typing import Any
from urllib.parse import quote
from uuid import uuid4

from moto.core.request import Request as MotoRequest
from moto.core.responses import ActionResult
from moto.s3.exceptions import BucketAlreadyExists, S3ClientError
from moto.s3.models import FakeBucket, FakeDeleteMarker, S3Backend, s3_backends
from moto.s3.responses import S3Response

import checksums
from account import Account, account

MAX_PAGE = 1000


class NoStrangers(dict[str, Any]):
    """Replaces moto's list of the buckets of all accounts, by which a bucket's name is unique and opens it from any
    account.

    This list stays empty, so each account knows only its own buckets, and tests that run at once can use the same name.
    The disadvantage: no test can use the bucket of another account.
    """

    def __setitem__(self, name: str, owner: Any) -> None:
        pass


def create_bucket(backend: S3Backend, bucket_name: str, *rest: Any, **named: Any) -> FakeBucket:
    # moto would check this in its list of all accounts.
    if bucket_name in backend.buckets:
        raise BucketAlreadyExists(bucket=bucket_name)
    return moto_create_bucket(backend, bucket_name, *rest, **named)


def set_delete_marker(backend: S3Backend, bucket_name: str, key_name: str) -> FakeDeleteMarker:
    marker = moto_set_delete_marker(backend, bucket_name, key_name)
    marker.last_modified = account(backend.account_id).now()
    return marker


moto_set_delete_marker = S3Backend._set_delete_marker
S3Backend._set_delete_marker = set_delete_marker
moto_create_bucket = S3Backend.create_bucket
S3Backend.create_bucket = create_bucket
s3_backends.bucket_accounts = NoStrangers()


def no_md5() -> str:
    """An ETag as for data that KMS encrypts. A client that uses it as the MD5 of the data must fail."""
    return uuid4().hex


class S3Call(S3Response):
    @classmethod
    def dispatch(cls, request: MotoRequest) -> Any:
        _, _, key = request.path.lstrip("/").partition("/")
        respond = cls.key_dispatch if key else cls.bucket_dispatch
        return respond(request, request.raw_url, request.headers)

    @staticmethod
    def subdomain_based_buckets(request: Any) -> bool:
        return False

    @property
    def account(self) -> Account:
        return account(self.current_account)

    def _authenticate_and_authorize_s3_action(self, **_: Any) -> None:
        # Every action may have this header.
        if self.headers.get("x-amz-expected-bucket-owner", self.account.id) != self.account.id:
            raise S3ClientError("AccessDenied", "Access Denied")

    def _answer(self, action: str, **members: Any) -> Any:
        self.data["Action"] = action
        return self.serialized(ActionResult({name: value for name, value in members.items() if value is not None}))

    def _query(self, name: str) -> str | None:
        return self.querystring.get(name, [None])[0]

    def _page(self, found: list[Any], limit: str | None) -> tuple[list[Any], bool]:
        """The items that fit on a page, and whether there are more."""
        size = min(int(limit or MAX_PAGE), self.account.settings["page_size"] or MAX_PAGE, MAX_PAGE)
        return found[:size], len(found) > size

    def _token(self, last: str) -> str:
        token = uuid4().hex
        self.account.pages[token] = ("objects", [last])
        return token

    def _last(self, token: str) -> str:
        kind, last = self.account.pages.get(token, ("", []))
        if kind != "objects":
            raise S3ClientError("InvalidArgument", "The continuation token provided is incorrect")
        return last[0]

    def _encoded(self, text: str) -> str:
        return quote(text) if self._query("encoding-type") == "url" else text

    def _get_checksum(self, response_headers: dict[str, Any]) -> tuple[str, str | None]:
        # moto calls this before it stores the body.
        algorithm, value = checksums.checked(self.headers, self.body or b"")
        if value:
            response_headers[checksums.header(algorithm)] = value
        return algorithm, value
