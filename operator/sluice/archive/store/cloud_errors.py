"""Explains a storage service's failure with its HTTP status, its error code, the cause and the solution.

obstore reports a failure only as text, so the status and the code are extracted from that text. The rest of it is never
quoted, because it can contain signatures and the ids of keys.
"""

import re
from typing import Final, NamedTuple

from sluice.archive.errors import (
    ArchiveError,
    BucketBusyError,
    BucketRefusedError,
    BucketUnreachableError,
    RetentionPolicyError,
)
from sluice.archive.store.busy_retries import BUSY_STATUSES

_NO_BUCKET: Final = "the bucket doesn't exist. Create it, or correct the URL"
_FULL: Final = "the storage is full. Increase its quota, or add space"
_NO_LOCKS: Final = "the bucket doesn't have Object Lock enabled. Enable versioning and Object Lock, or remove spec.lock"
_OTHER_REGION: Final = "the bucket is in another region. Set region to the bucket's region"
_WRONG_CREDENTIALS: Final = "the storage service rejects the credentials. Correct or renew them"
_DENIED: Final = (
    "access is denied. Check the credentials, and give them permission for this operation on the prefix, permission to"
    " list the bucket, and permission to use the bucket's KMS key if it has one"
)
_NO_IDENTITY: Final = (
    "no cloud identity could be obtained. Check the credentials, or the ServiceAccount's binding to a cloud identity"
)
_CAUSES_BY_CODE: Final = {
    r"NoSuchBucket|ContainerNotFound": _NO_BUCKET,
    r"KMS\.\w+|KeyVault\w+|CloudKms\w+": (
        "the storage service can't use the KMS key that encrypts the objects. Check that the key exists and is enabled."
        " If its deletion is scheduled, cancel that now, because the archive is lost without the key"
    ),
    r"BlobImmutableDueTo\w+|RetentionPolicyNotMet|ObjectUnderActiveHold": (
        "the bucket's immutability policy, retention policy or legal hold protects the object. Until that protection"
        " ends, expired and erased data remains in the bucket. Wait for its end, or shorten it"
    ),
    r"\w*Quota\w*Exceeded|\w*StorageFull|InsufficientStorage": _FULL,
    r"\w*ObjectLockConfiguration\w*": _NO_LOCKS,
    r"PermanentRedirect|AuthorizationHeaderMalformed": _OTHER_REGION,
    r"InvalidObjectState|BlobArchived|BlobBeingRehydrated": (
        "the object is in offline storage. Bring the prefix back online, and remove the lifecycle rule"
    ),
    r"RequestTimeTooSkewed": "the clocks of the storage service and of this machine differ. Correct the wrong clock",
}
"""Causes that don't depend on whether a request has credentials or is a signed URL."""
_CREDENTIAL_CODES: Final = (
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "ExpiredToken",
    "InvalidToken",
    "AuthenticationFailed",
)
_CAUSES_BY_STATUS: Final[dict[int | None, str]] = {401: _WRONG_CREDENTIALS, 403: _DENIED, 507: _FULL}
_CAUSES_BY_TEXT: Final = {
    r"bucket does not exist": _NO_BUCKET,
    r"No writable volumes": _FULL,
    r"(?i:object ?lock ?configuration)": _NO_LOCKS,
    r"redirect without LOCATION": _OTHER_REGION,
    r"InvalidCertificate|invalid peer certificate|CERTIFICATE_VERIFY_FAILED": (
        "the server's certificate isn't trusted. Check the endpoint's host name, and configure the CA of the storage"
        " service"
    ),
    r"NoCredentialsError": _NO_IDENTITY,
}
"""Failures that have no code, or only a general one such as ``InvalidRequest``."""
_IDENTITY_REQUEST: Final = re.compile(r"Error performing token request|<ErrorResponse|AssumeRoleWithWebIdentity")
"""Marks of a failure at an identity service. Only STS wraps its errors in ``ErrorResponse``."""
_RETENTION_CODES: Final = ("BlobImmutableDueToPolicy", "RetentionPolicyNotMet")
_BUSY_CODES: Final = ("KMS.ThrottlingException",)
_PASSING_CODES: Final = ("BadDigest", "RequestTimeout", "KMS.KMSInternalException", "KMS.DependencyTimeoutException")
_PASSING_STATUSES: Final = (408, 409)
_CODE_PATTERNS: Final = (
    r"<Code>([\w.]{1,60})</Code>",
    r"\(code: ([A-Za-z][\w.]{0,59})\)",  # one object of S3's DeleteObjects
    r'"(?:error|status)": ?"(\w{1,60})"',  # the identity services of Azure and Google
)
_AZURE_DELETION: Final = re.compile(r"Bulk delete request failed for key \S+: (.{0,200}?) \(code: (\d{3})\)")
_AZURE_CODES: Final = {
    "immutable due to a policy": "BlobImmutableDueToPolicy",
    "legal hold": "BlobImmutableDueToLegalHold",
    "using this permission": "AuthorizationPermissionMismatch",
}
"""obstore drops the code of a failed deletion in Azure, and keeps only the sentence that Azure documents for it."""


class FailedResponse(NamedTuple):
    """The HTTP status and the service's own error code, as far as there are any."""

    status: int | None
    code: str | None

    @property
    def is_busy(self) -> bool:
        """Whether the service gets too many requests."""
        return self.status in BUSY_STATUSES or self.code in _BUSY_CODES

    @property
    def is_passing(self) -> bool:
        """Whether the same request may succeed later, although nobody has changed anything."""
        is_server_error = self.status is not None and self.status >= 500 and self.status != 501
        return self.is_busy or is_server_error or self.status in _PASSING_STATUSES or self.code in _PASSING_CODES

    def describe(self) -> str:
        """A text such as ``HTTP 403, AccessDenied``."""
        return ", ".join(filter(None, (f"HTTP {self.status}" if self.status else None, self.code)))


def find_error_code(text: str) -> str | None:
    """The error code in the body of a response, or in a library's text that quotes the body."""
    for pattern in _CODE_PATTERNS:
        if found := re.search(pattern, text):
            return found[1]
    return None


def parse_failure(text: str) -> FailedResponse:
    """The response that a library's text reports."""
    if deletion := _AZURE_DELETION.search(text):
        sentence = deletion[1]
        codes = (code for words, code in _AZURE_CODES.items() if words in sentence)
        return FailedResponse(int(deletion[2]), next(codes, sentence.rstrip(".")))
    status = re.search(r"status code: (\d{3})", text)
    return FailedResponse(int(status[1]) if status else None, find_error_code(text))


def explain_error_code(code: str | None) -> str | None:
    """The cause and the solution, if the code identifies a lasting problem of the bucket or the object."""
    if code is None or code in _BUSY_CODES or code in _PASSING_CODES:
        return None
    return next((cause for pattern, cause in _CAUSES_BY_CODE.items() if re.fullmatch(pattern, code)), None)


def explain_library_error(failed: str, text: str, *, if_denied: str, otherwise: str) -> ArchiveError:
    """The error for a library's ``text``. Its message starts with ``failed``.

    ``if_denied`` is added to the advice if access is denied. ``otherwise`` is the advice for an unknown refusal.
    """
    response = parse_failure(text)
    details = response.describe()
    if cause := _find_cause(response, text):
        advice = if_denied if cause == _DENIED else ""
        refusal = RetentionPolicyError if response.code in _RETENTION_CODES else BucketRefusedError
        return refusal(f"{failed} ({details}): {cause}{advice}" if details else f"{failed}: {cause}")
    if not details:
        return BucketUnreachableError(
            f"{failed}: the endpoint didn't return a valid response. Check the endpoint and the network"
        )
    returned = f"{failed}: the storage service returned {details}"
    if response.is_busy:
        return BucketBusyError(f"{returned}. Check the health and the request limits of the storage service")
    if response.is_passing:
        return BucketUnreachableError(f"{returned}. Check the health and the free space of the storage service")
    return BucketRefusedError(f"{returned}. {otherwise}")


def _find_cause(response: FailedResponse, text: str) -> str | None:
    """Return the cause of a failure together with its solution, or None if it is temporary or unknown."""
    if _IDENTITY_REQUEST.search(text):
        return None if response.is_passing else _NO_IDENTITY
    if cause := explain_error_code(response.code):
        return cause
    if response.code in _CREDENTIAL_CODES:
        return _WRONG_CREDENTIALS
    if response.code == "AccessDenied":
        return _DENIED
    by_text = (cause for pattern, cause in _CAUSES_BY_TEXT.items() if re.search(pattern, text))
    return _CAUSES_BY_STATUS.get(response.status) or next(by_text, None)
