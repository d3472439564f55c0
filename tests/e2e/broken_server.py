"""`resp-kv` with a bug on purpose: it raises where it joins the parts of a command on the key `boom`."""

from resp_kv.__main__ import main
from resp_kv.routing import router
from resp_kv.routing.across_slots import ScatteredCommand


def fail(reply, error):
    raise RuntimeError("injected")


def scatter(own_router, job, stored, then):
    return ScatteredCommand(own_router, job, stored, fail if b"boom" in job.args else then)


if __name__ == "__main__":
    router.ScatteredCommand = scatter
    main()
