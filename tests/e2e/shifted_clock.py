"""A small library in front of libc shifts CLOCK_REALTIME and CLOCK_BOOTTIME by what stands in a file."""

import os
import struct

from tests.e2e.bad_disk import library

SHIFTED = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
static volatile int64_t *shift_ms;
static int (*real)(clockid_t, struct timespec *);
__attribute__((constructor)) void begin_process(void) {
    if (!getenv("CLOCK_SHIFT"))
        return;
    int file = open(getenv("CLOCK_SHIFT"), O_RDONLY);
    shift_ms = mmap(0, 16, PROT_READ, MAP_SHARED, file, 0);
}
int clock_gettime(clockid_t id, struct timespec *now) {
    if (!real)
        real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(id, now);
    if (result == 0 && id == CLOCK_REALTIME && shift_ms)
        now->tv_sec += shift_ms[0] / 1000;
    if (result == 0 && id == CLOCK_BOOTTIME && shift_ms)
        now->tv_sec += shift_ms[1] / 1000;
    return result;
}
"""


class Clock:
    """The system clock of the processes that are started with `environment`."""

    def __init__(self, folder):
        self.file = folder / "shift"
        self.file.write_bytes(bytes(16))
        self.environment = {**os.environ, "LD_PRELOAD": str(library(SHIFTED)), "CLOCK_SHIFT": str(self.file)}

    def shift(self, ms, slept_ms=0):
        """`slept_ms` is the part of the shift that looks like a suspend."""
        with open(self.file, "r+b") as file:
            file.write(struct.pack("=qq", ms, slept_ms))
