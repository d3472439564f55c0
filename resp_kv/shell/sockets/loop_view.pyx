"""Whether the event loop has anything to do, asked from within one of its callbacks.

Asking costs one system call, and far less than a return to the loop with cold caches. It uses the functions
that libuv offers for embedding its loop into another.
"""

import os

import uvloop.loop

from cpython.pycapsule cimport PyCapsule_GetPointer
from posix.dlfcn cimport RTLD_LAZY, dlopen, dlsym

cdef extern from "poll.h" nogil:
    cdef struct pollfd:
        int fd
        short events, revents
    int poll(pollfd* fds, unsigned long count, int timeout_ms)
    short POLLIN


cdef class LoopView:
    """A loop that is not uvloop's, or whose libuv is hidden, never counts as idle."""

    def __init__(self, loop):
        cdef void* library = dlopen(os.fsencode(uvloop.loop.__file__), RTLD_LAZY)
        if library == NULL or not isinstance(loop, uvloop.loop.Loop):
            return
        cdef void* backend_fd = dlsym(library, "uv_backend_fd")
        self.backend_timeout = <int (*)(void*) noexcept>dlsym(library, "uv_backend_timeout")
        self.update_time = <void (*)(void*) noexcept>dlsym(library, "uv_update_time")
        if backend_fd == NULL or self.backend_timeout == NULL or self.update_time == NULL:
            return
        self.loop = loop
        self.uv_loop = PyCapsule_GetPointer(uvloop.loop.libuv_get_loop_t_ptr(loop), NULL)
        self.fd = (<int (*)(void*) noexcept>backend_fd)(self.uv_loop)

    cpdef bint is_idle(self) noexcept:
        """Return whether no callback, timer or descriptor is ready. This also advances `loop.time()`."""
        cdef pollfd watched = pollfd(self.fd, POLLIN, 0)
        if self.uv_loop == NULL:
            return False
        self.update_time(self.uv_loop)
        return self.backend_timeout(self.uv_loop) != 0 and poll(&watched, 1, 0) == 0
