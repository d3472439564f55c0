"""Why a server would not start with a configuration, found without creating or opening anything.

`resp-kv config --from` reports all of it. The start runs into the same obstacles one at a time, and the
sentences are the same. Only the data in `dir` is not looked at, since a running server may hold its lock.
"""

import errno
import os
import stat
from collections.abc import Iterator

from resp_kv.config.config import Config
from resp_kv.config.paths import NO_WORKING_DIRECTORY, why_impossible
from resp_kv.shell import preflight
from resp_kv.shell.tls import contexts
from resp_kv.shell.users.start import check_users
from resp_kv.users.users import UsersError


def obstacles(config: Config, processes: int = 1) -> Iterator[str]:
    """Yield a sentence for each. Ports that are in use are left to `ports_in_use`."""
    try:
        check_users(config, processes)
    except UsersError as error:
        yield from str(error).splitlines()
    try:
        contexts(config.get)
    except ValueError as error:
        yield str(error)
    yield from _paths(config)
    if reason := preflight.why_unfit(config):
        yield reason
    yield from (str(error) for error in _listening(config) if not isinstance(error, preflight.PortInUse))


def ports_in_use(config: Config) -> list[str]:
    """These are no fault of the file: usually the Redis that it was written for still runs."""
    return list(dict.fromkeys(
        [str(error) for error in _listening(config) if isinstance(error, preflight.PortInUse)]))


def _listening(config: Config) -> Iterator[preflight.CannotStart]:
    for directive, port, addresses in preflight.ports(config):
        for word in addresses:
            try:
                if sock := preflight.bound(word, port, directive):
                    sock.close()
            except preflight.CannotStart as error:
                yield error


def _paths(config: Config) -> Iterator[str]:
    folder, log, socket_path = config.get("dir"), config.path_of("logfile"), config.path_of("unixsocket")
    if not os.path.isabs(folder):
        yield f"cannot use {folder} (dir): {NO_WORKING_DIRECTORY}"
        return
    nearest = folder
    while not os.path.lexists(nearest):
        nearest = os.path.dirname(nearest)
    if reason := _why_no_files(nearest):
        yield f"cannot write in the data folder {folder} (dir): {reason}"
    if log and (reason := _why_no_log(log, folder)):
        yield f"cannot write the log {log} (logfile): {reason}"
    if socket_path and (reason := _why_no_socket(socket_path, folder)):
        yield f"cannot listen on {socket_path} (unixsocket): {reason}"


def _why_no_log(path: str, data_folder: str) -> str:
    if reason := _why_no_lookup(path):
        return reason
    if not os.path.exists(path):
        return _why_not_created(os.path.realpath(path) if os.path.islink(path) else path, data_folder)
    if os.path.isdir(path):
        return os.strerror(errno.EISDIR)
    return "" if os.access(path, os.W_OK) else os.strerror(errno.EACCES)


def _why_no_lookup(path: str) -> str:
    """Return why the system cannot even tell whether a file is there, as in a loop of symbolic links."""
    try:
        os.stat(path)
    except FileNotFoundError:
        return why_impossible(path)
    except OSError as error:
        return str(error.strerror)
    return ""


def _why_no_socket(path: str, data_folder: str) -> str:
    if os.path.lexists(path) and not os.path.exists(path):
        return "it is a symbolic link that leads nowhere"
    if os.path.exists(path) and not stat.S_ISSOCK(os.stat(path).st_mode):
        return "it exists and is not a socket"
    if len(os.fsencode(os.path.basename(path))) > preflight.SOCKET_PATH_BYTES_MAX:
        return "AF_UNIX path too long"
    return _why_not_created(path, data_folder)


def _why_not_created(path: str, data_folder: str) -> str:
    """The start creates the data folder and its parents, but no other folder."""
    parent = os.path.dirname(os.path.normpath(path))
    is_created = os.path.commonpath([parent, data_folder]) == parent and not os.path.lexists(parent)
    return "" if is_created else _why_no_files(parent)


def _why_no_files(folder: str) -> str:
    if not os.path.isdir(folder):
        return os.strerror(errno.ENOTDIR if os.path.exists(folder) else errno.ENOENT)
    return "" if os.access(folder, os.W_OK | os.X_OK) else os.strerror(errno.EACCES)
