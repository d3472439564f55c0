"""Locks of redis-py, Django's cache and sessions, a bitmap: state that several processes share."""

import threading
from importlib import import_module

import pytest
import redis


def test_locks(doors):
    client, count = doors[0].client(db=1), [0]
    lock = client.lock("lock", timeout=60)
    assert lock.acquire()
    doors.midway()
    assert not client.lock("lock").acquire(blocking=False)
    assert lock.extend(10) and lock.reacquire()
    lock.release()
    with pytest.raises(redis.exceptions.LockNotOwnedError):
        lock.local.token = b"another's"
        client.set("lock", "mine")
        lock.release()
    client.delete("lock")

    def work(client):
        for _ in range(20):
            with client.lock("lock", timeout=60, sleep=0.001):
                before = count[0]
                client.ping()
                count[0] = before + 1

    threads = [threading.Thread(target=work, args=(door.client(db=1),)) for door in doors * 2]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert count == [80]


@pytest.mark.parametrize("doors", ["one node", "three nodes"], indirect=True)
@pytest.mark.parametrize("database", [0, 1])
def test_a_bitmap_of_user_ids(doors, database):
    one, other = [door.client(db=database) for door in doors]
    assert [one.setbit("active", user, 1) for user in (100_000, 10_000_000, 100_000)] == [0, 0, 1]
    assert (other.bitcount("active"), other.bitpos("active", 1)) == (2, 100_000)


def configure_django():
    import django
    from django.conf import settings

    if not settings.configured:
        settings.configure(SECRET_KEY="x", INSTALLED_APPS=["django.contrib.sessions"],
                           SESSION_ENGINE="django.contrib.sessions.backends.cache")
        django.setup()


@pytest.fixture
def django_settings(doors):
    from django.conf import settings
    from django.test import override_settings

    configure_django()
    cache = {"BACKEND": "django.core.cache.backends.redis.RedisCache",
             "LOCATION": [f"redis://127.0.0.1:{door.port}/1" for door in doors]}
    with override_settings(CACHES={"default": cache}):
        yield settings


def test_django(doors, django_settings):
    from django.core.cache import caches

    cache = caches["default"]
    cache.set("page", {"text": ["hello"]}, 30)
    assert cache.get("page") == {"text": ["hello"]} and not cache.add("page", 1)
    cache.set("long-page", "p" * 12_000)
    assert cache.get("long-page") == "p" * 12_000
    cache.set("count", 1)
    assert cache.incr("count") == 2 and cache.get_many(["page", "count", "none"]).keys() == {"page", "count"}
    sessions = import_module(django_settings.SESSION_ENGINE).SessionStore
    session = sessions()
    session["user"] = 7
    session.create()
    doors.midway()
    assert cache.incr("count") == 3
    assert sessions(session.session_key)["user"] == 7
    cache.clear()
    assert "user" not in sessions(session.session_key)
