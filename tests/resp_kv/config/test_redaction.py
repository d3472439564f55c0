"""Every command that may carry a password, whether it exists here or not."""

import pytest

from resp_kv.config.redaction import redacted


@pytest.mark.parametrize(("command", "shown"), [
    ("MIGRATE host 6379 key 0 100 COPY AUTH secret REPLACE",
     "MIGRATE host 6379 key 0 100 COPY AUTH (redacted) REPLACE"),
    ("migrate host 6379  0 100 auth2 me secret KEYS auth a",
     "migrate host 6379  0 100 auth2 (redacted) (redacted) KEYS auth a"),
    ("HELLO 3 auth me secret SETNAME auth", "HELLO 3 auth (redacted) (redacted) SETNAME auth"),
    ("CONFIG SET tls-key-file-pass secret", "CONFIG SET tls-key-file-pass (redacted)"),
    ("SET auth secret", "SET auth secret"),
    ("ACL", "ACL"),
])
def test_what_is_left_out(command, shown):
    args = command.encode().split(b" ")
    assert b" ".join(redacted(args)).decode() == shown
