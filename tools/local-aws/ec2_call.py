"""The common part of all corrected EC2 calls: the account, the resources that a call names, and pages."""

from typing import Any
from uuid import uuid4

from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import ec2_backends, validate_resource_ids
from moto.ec2.models.core import TaggedEC2Resource
from moto.ec2.responses import EC2Response

import clock
from account import Account, account
from recorded import MALFORMED_SNAPSHOT_ID
from rules import check_ids, checked_specifications, invalid

MIN_PAGE, MAX_PAGE = 5, 1000


def tags_of(resource: Any) -> list[dict[str, str]]:
    """Reads the tags from moto's index. moto itself compares every tagged resource's identifier with a pattern."""
    return [{"key": key, "value": value} for key, value in resource.ec2_backend.tags.get(resource.id, {}).items()]


TaggedEC2Resource.get_tags = tags_of


def is_visible(resource: Any) -> bool:
    return clock.now() >= getattr(resource, "hidden_until", 0.0)


class EC2Call(EC2Response):
    @property
    def account(self) -> Account:
        return account(self.current_account)

    def _page(self, key: str, found: list[Any], whole: bool) -> tuple[list[Any], str | None]:
        """A page of the results that existed when the first page was requested, and the token of the next page.

        If a call names resources by their identifiers, the answer has no pages, as in EC2.
        """
        limit, token = self._get_param("MaxResults"), self._get_param("NextToken")
        if whole and limit is not None:
            message = f"The parameter {key} cannot be used with the parameter maxResults"
            raise EC2ClientError("InvalidParameterCombination", message)
        if limit is not None and limit < MIN_PAGE:
            raise invalid(f"Value ( {limit} ) for parameter maxResults is invalid. Expecting a value of at least 5.")
        if token:
            if self.account.pages.get(token, ("", []))[0] != key:
                raise invalid(f"Value ( {token} ) for parameter nextToken is invalid.")
            found = self.account.pages[token][1]
        size = min(limit or MAX_PAGE, self.account.settings["page_size"] or MAX_PAGE)
        repeated, odd = 0, self.account.odd_pages
        if odd:
            size, repeated = (0 if odd == "empty" and not token else 2), int(odd == "repeated")
        if whole or len(found) <= size:
            return found, None
        # Tokens stay valid, because a client may repeat a call.
        following = uuid4().hex
        self.account.pages[following] = (key, found[size - repeated :])
        return found[:size], following

    def _specified_tags(self, resource_type: str) -> dict[str, str]:
        return checked_specifications(self._get_param("TagSpecifications", []), resource_type)

    def _found_snapshots(self, ids: list[str], region: str | None = None) -> list[Any]:
        check_ids("snap", ids)
        known = ec2_backends[self.current_account][region or self.region].snapshots
        if missing := [each for each in ids if each not in known or not is_visible(known[each])]:
            if missing[0] == MALFORMED_SNAPSHOT_ID:
                raise EC2ClientError("InvalidSnapshotID.Malformed", f"Value ( {missing[0]} ) for parameter SNAPSHOT is invalid.")
            raise EC2ClientError("InvalidSnapshot.NotFound", f"The snapshot '{missing[0]}' does not exist.")
        return [known[each] for each in dict.fromkeys(ids)]

    def _found_volumes(self, ids: list[str]) -> list[Any]:
        check_ids("vol", ids)
        known = self.ec2_backend.volumes
        if missing := [each for each in ids if each not in known or not is_visible(known[each])]:
            raise EC2ClientError("InvalidVolume.NotFound", f"The volume '{missing[0]}' does not exist.")
        return [known[each] for each in dict.fromkeys(ids)]

    def _taggable(self) -> list[str]:
        ids = self._get_param("Resources", [])
        self._found_snapshots([each for each in ids if each.startswith("snap-")])
        self._found_volumes([each for each in ids if each.startswith("vol-")])
        validate_resource_ids(ids)
        self.ec2_backend.do_resources_exist([each for each in ids if not each.startswith(("snap-", "vol-"))])
        return ids

    def _default_key(self) -> str:
        backend = self.ec2_backend
        if not backend.default_kms_key_id:
            backend.default_kms_key_id = backend.aws_managed_key = self._key_arn(str(uuid4()))
        return backend.default_kms_key_id

    def _key_arn(self, key: str | None) -> str | None:
        if key is None or key.startswith("arn:"):
            return key
        name = key if key.startswith("alias/") else f"key/{key}"
        return f"arn:aws:kms:{self.region}:{self.current_account}:{name}"
