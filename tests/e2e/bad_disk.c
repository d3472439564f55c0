/* A preloaded library that fails, delays or hangs one process's reads, writes and syncs in one folder.
 *
 * bad_disk.py builds it, and switches it through the file that BAD_DISK_CONTROL names. That file is a
 * `struct control`, which both sides map into memory, so a sound disk costs no system call.
 *
 * A read that must not wait (preadv2 with RWF_NOWAIT) answers EAGAIN wherever a read has a fault, as it
 * does for a page that is not cached. Releases up to 0.6.0 make that call and fallocate through syscall().
 *
 * A thread that waits for a disk is in state D, and the server tells that from sleep. The parent of a
 * vfork is in the same state, so the waits here are those for a child that sleeps.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { READ, CACHED_READ, WRITE, SYNC, OPERATIONS };
enum { PATH_BYTES = 1024, SUFFIX_BYTES = 64, STACK_BYTES = 16384, HANG_STEP_MS = 50, NO_OFFSET = -1 };

struct fault {
    int64_t error, delay_ms, hangs;
    int64_t first, behind;             /* the bytes that a read must touch; behind 0: any */
    int64_t hits;                      /* calls that have met the fault */
    char suffix[SUFFIX_BYTES];         /* of the files that have it */
};

struct control {
    char folder[PATH_BYTES];
    struct fault faults[OPERATIONS];
};

static struct control *control;

#define REAL(name) ({ \
    static void *found; \
    if (!found) found = dlsym(RTLD_NEXT, #name); \
    (__typeof__(&name))found; })

/* A process that forking.py has forked calls this again. */
__attribute__((constructor)) void begin_process(void) {
    const char *path = getenv("BAD_DISK_CONTROL");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0) return;
    void *mapped = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped != MAP_FAILED) control = mapped;
    close(fd);
}

static int has_path(int fd, const char *suffix) {
    char link[32], path[PATH_BYTES];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, path, sizeof path - 1);
    ssize_t folder_size = strlen(control->folder), suffix_size = strlen(suffix);
    if (size < folder_size || size < suffix_size) return 0;
    path[size] = 0;
    return !memcmp(path, control->folder, folder_size) && (!path[folder_size] || path[folder_size] == '/')
        && !strcmp(path + size - suffix_size, suffix);
}

/* Return the fault that a call meets, or NULL. */
static volatile struct fault *fault_of(int operation, int fd, int64_t offset, int64_t count) {
    if (!control) return NULL;
    volatile struct fault *fault = &control->faults[operation];
    if (!(fault->error || fault->delay_ms || fault->hangs)) return NULL;
    if (fault->behind && (offset == NO_OFFSET || offset >= fault->behind || offset + count <= fault->first))
        return NULL;
    return has_path(fd, control->faults[operation].suffix) ? fault : NULL;
}

static long (*real_syscall(void))(long, ...) {
    return REAL(syscall);
}

static int sleep_for(void *span) {
    return real_syscall()(SYS_clock_nanosleep, CLOCK_MONOTONIC, 0, span, NULL);
}

static void wait_for_disk(int64_t ms) {
    struct timespec span = {ms / 1000, ms % 1000 * 1000000};
    char stack[STACK_BYTES] __attribute__((aligned(16)));
    real_syscall();                    /* the child must not look it up */
    pid_t child = clone(sleep_for, stack + sizeof stack, CLONE_VM | CLONE_VFORK | CLONE_FILES, &span);
    if (child < 0) sleep_for(&span);
    else waitpid(child, NULL, __WCLONE);
}

/* Suffer the fault of a call. Return whether it fails, with errno set. */
static int fails(int operation, int fd, int64_t offset, int64_t count) {
    volatile struct fault *fault = fault_of(operation, fd, offset, count);
    if (!fault) return 0;
    __atomic_add_fetch(&fault->hits, 1, __ATOMIC_RELAXED);
    if (fault->delay_ms) wait_for_disk(fault->delay_ms);
    while (fault->hangs) wait_for_disk(HANG_STEP_MS);
    errno = fault->error;
    return errno != 0;
}

static int vector_read_fails(int fd, const struct iovec *pieces, long count, int64_t offset, long flags) {
    int64_t size = 0;
    for (long i = 0; i < count; i++) size += pieces[i].iov_len;
    if (!(flags & RWF_NOWAIT)) return fails(READ, fd, offset, size);
    if (fails(CACHED_READ, fd, offset, size)) return 1;
    errno = EAGAIN;
    return fault_of(READ, fd, offset, size) != NULL;
}

ssize_t read(int fd, void *out, size_t count) {
    return fails(READ, fd, NO_OFFSET, count) ? -1 : REAL(read)(fd, out, count);
}

ssize_t pread(int fd, void *out, size_t count, off_t offset) {
    return fails(READ, fd, offset, count) ? -1 : REAL(pread)(fd, out, count, offset);
}

ssize_t pread64(int fd, void *out, size_t count, off64_t offset) {
    return fails(READ, fd, offset, count) ? -1 : REAL(pread64)(fd, out, count, offset);
}

ssize_t preadv64v2(int fd, const struct iovec *pieces, int count, off64_t offset, int flags) {
    if (vector_read_fails(fd, pieces, count, offset, flags)) return -1;
    return REAL(preadv64v2)(fd, pieces, count, offset, flags);
}

ssize_t write(int fd, const void *source, size_t count) {
    return fails(WRITE, fd, NO_OFFSET, count) ? -1 : REAL(write)(fd, source, count);
}

ssize_t pwrite64(int fd, const void *source, size_t count, off64_t offset) {
    return fails(WRITE, fd, offset, count) ? -1 : REAL(pwrite64)(fd, source, count, offset);
}

int fsync(int fd) {
    return fails(SYNC, fd, NO_OFFSET, 0) ? -1 : REAL(fsync)(fd);
}

int fdatasync(int fd) {
    return fails(SYNC, fd, NO_OFFSET, 0) ? -1 : REAL(fdatasync)(fd);
}

int fallocate64(int fd, int mode, off64_t offset, off64_t count) {
    return fails(WRITE, fd, offset, count) ? -1 : REAL(fallocate64)(fd, mode, offset, count);
}

long syscall(long number, ...) {
    long words[6];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < 6; i++) words[i] = va_arg(arguments, long);
    va_end(arguments);
    if (number == SYS_preadv2
            && vector_read_fails(words[0], (const struct iovec *)words[1], words[2], words[3], words[5]))
        return -1;
    if (number == SYS_fallocate && fails(WRITE, words[0], words[2], words[3])) return -1;
    return real_syscall()(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
