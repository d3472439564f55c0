"""Function libraries, which belong to a server and not to one of its databases."""

from collections.abc import Sequence

from redis import ResponseError

from resp_kv.cli.connecting.links import fields
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.interrupts import uninterrupted
from resp_kv.cli.transfer.servers import Server, is_unknown_command
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN, Totals


def read_libraries(source: Server) -> list[bytes]:
    """Return the code of each library. Raises ResponseError without the permission."""
    try:
        libraries = source.client.function_list(withcode=True)
    except ResponseError as error:
        if is_unknown_command(error):      # Redis before 7
            return []
        raise
    return [fields(library)[b"library_code"] for library in libraries]


def load_libraries(target: Server, codes: Sequence[bytes], totals: Totals) -> None:
    """Load them in place of libraries of the same name."""
    if not codes:
        return
    # A Redis Cluster does not pass libraries on to its other nodes.
    is_redis_cluster = target.is_cluster and not target.is_resp_kv
    clients = [client for _, client in target.shards(0)] if is_redis_cluster else [target.client]
    for code in codes:
        with uninterrupted():
            try:
                for client in clients:
                    client.function_load(code, replace=True)
                totals.libraries += 1
            except ResponseError as error:
                first_line = code[:NAME_BYTES_SHOWN].partition(b"\n")[0]
                totals.library_errors.append(f"library {escape(first_line)}: {escape(error)}")
