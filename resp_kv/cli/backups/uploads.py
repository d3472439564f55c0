"""Aborts the multipart uploads that killed backups have left in S3, which no listing of files shows.

An upload is ours only if a pending manifest (target.py) records its file. It is abandoned only if its writer
has lost the claim (claim.py). So the uploads are listed first, and aborted after the claim has been renewed:
those of a backup that has taken over from this one cannot be among them.
"""

import contextlib
from collections.abc import Iterator

from resp_kv.cli.backups.claim import Claim
from resp_kv.cli.backups.target import Target
from resp_kv.cli.failure import Failure

PROTOCOLS = ("s3", "s3a")


def abort_abandoned(target: Target, claim: Claim) -> str:
    """Call it before this backup uploads anything. Return a warning if uploads may be left, or else "".
    Raises Failure if the claim is lost."""
    places = set().union(*target.read_pending().values()) if target.protocol in PROTOCOLS else set()
    if not places:
        return ""
    bucket, _, folder = target.path("files", "").lstrip("/").partition("/")
    try:
        with target.failures():
            uploads = [(key, upload_id) for key, upload_id in uploads_in(target, bucket, folder)
                       if key.removeprefix(folder) in places]
    except Failure as failure:
        return warning_about(failure)
    claim.renew()
    try:
        for key, upload_id in uploads:
            with target.failures(), contextlib.suppress(FileNotFoundError):
                target.files.call_s3("abort_multipart_upload", Bucket=bucket, Key=key, UploadId=upload_id)
    except Failure as failure:
        return warning_about(failure)
    return ""


def uploads_in(target: Target, bucket: str, folder: str) -> Iterator[tuple[str, str]]:
    """Yield (key, id). s3fs's own call lists the entire bucket, and only its first thousand uploads."""
    markers: dict[str, str] = {}
    while True:
        page = target.files.call_s3("list_multipart_uploads", Bucket=bucket, Prefix=folder, **markers)
        yield from ((upload["Key"], upload["UploadId"]) for upload in page.get("Uploads", ()))
        if not page.get("IsTruncated"):
            return
        markers = {"KeyMarker": page["NextKeyMarker"], "UploadIdMarker": page["NextUploadIdMarker"]}


def warning_about(failure: Failure) -> str:
    return (f"warning: an aborted backup may have left multipart uploads, and removing them has failed "
            f"({failure}). The next backup tries again; it needs s3:ListBucketMultipartUploads and "
            "s3:AbortMultipartUpload")
