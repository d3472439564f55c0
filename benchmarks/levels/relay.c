/* A TCP relay on 127.0.0.1 that hands on every byte DELAY microseconds after it has read it, in both
 * directions. So a round trip through it takes twice the delay.
 *
 *     relay DELAY PORT TARGET [PORT TARGET]...
 *
 * A connection to a PORT is joined to a new one to its TARGET, or closed if that refuses. The end of a
 * connection is delayed like its bytes. Neither bandwidth nor the bytes under way are limited, and the
 * handshake of TCP is not delayed.
 *
 * Prints "ready" once it listens, and ends when its standard input does.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { PORTS_MAX = 16, ENDS_MAX = 512, READ_BYTES = 1 << 18 };
static const int64_t NEVER = INT64_MAX;

typedef struct Chunk {
    struct Chunk *next;
    int64_t due_usec;
    size_t size, sent;                             /* a size of 0 stands for the end of the connection */
    char bytes[];
} Chunk;

/* One socket, with the chunks that are on their way to it. Ends 2n and 2n + 1 are joined. */
typedef struct {
    int fd, has_ended, is_full;
    Chunk *first, *last;
} End;

static End ends[ENDS_MAX];
static int listeners[PORTS_MAX], targets[PORTS_MAX], port_count, end_count;
static int64_t delay_usec;

static void fail(const char *what) {
    perror(what);
    exit(1);
}

static int64_t now_usec(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static struct sockaddr_in address_of(int port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int listen_on(const char *port) {
    struct sockaddr_in address = address_of(atoi(port));
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, (void *)&address, sizeof address) || listen(fd, SOMAXCONN)) fail(port);
    return fd;
}

static void add_end(int fd) {
    int on = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ends[end_count++] = (End){.fd = fd};
}

static void join(int listener, int target) {
    struct sockaddr_in address = address_of(target);
    int caller = accept(listener, NULL, NULL);
    if (caller < 0) return;
    int callee = socket(AF_INET, SOCK_STREAM, 0);
    if (end_count == ENDS_MAX || connect(callee, (void *)&address, sizeof address)) {
        close(caller);
        close(callee);
        return;
    }
    add_end(caller);
    add_end(callee);
}

static void drop_first(End *end) {
    Chunk *chunk = end->first;
    end->first = chunk->next;
    free(chunk);
}

/* Close the pair that begins at `at`. The last pair takes its place. */
static void close_pair(int at) {
    end_count -= 2;
    for (int i = 0; i < 2; i++) {
        close(ends[at + i].fd);
        while (ends[at + i].first) drop_first(&ends[at + i]);
        ends[at + i] = ends[end_count + i];
    }
}

static void receive(End *from, End *to) {
    static char bytes[READ_BYTES];
    ssize_t size = recv(from->fd, bytes, sizeof bytes, MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return;
    if (size < 0) size = 0;
    from->has_ended = !size;
    Chunk *chunk = malloc(sizeof *chunk + size);
    if (!chunk) fail("malloc");
    *chunk = (Chunk){.due_usec = now_usec() + delay_usec, .size = size};
    memcpy(chunk->bytes, bytes, size);
    *(to->first ? &to->last->next : &to->first) = chunk;
    to->last = chunk;
}

/* Send what is due. Return 0 if the connection is over. */
static int deliver(End *end, int64_t now) {
    for (Chunk *chunk; (chunk = end->first) && chunk->due_usec <= now; drop_first(end)) {
        if (!chunk->size) return 0;
        ssize_t size = send(end->fd, chunk->bytes + chunk->sent, chunk->size - chunk->sent,
                            MSG_DONTWAIT | MSG_NOSIGNAL);
        if (size < 0 && errno != EAGAIN) return 0;
        if (size > 0) chunk->sent += size;
        end->is_full = chunk->sent < chunk->size;
        if (end->is_full) break;
    }
    return 1;
}

/* Wait until a socket is ready or a chunk is due. `polled` gets the ends, the listeners and the input. */
static void wait_for_work(struct pollfd *polled) {
    int64_t due_usec = NEVER;
    int count = 0;
    for (End *end = ends; end < ends + end_count; end++) {
        short events = (end->has_ended ? 0 : POLLIN) | (end->is_full ? POLLOUT : 0);
        polled[count++] = (struct pollfd){events ? end->fd : -1, events, 0};
        if (end->first && !end->is_full && end->first->due_usec < due_usec) due_usec = end->first->due_usec;
    }
    for (int i = 0; i < port_count; i++) polled[count++] = (struct pollfd){listeners[i], POLLIN, 0};
    polled[count++] = (struct pollfd){STDIN_FILENO, POLLIN, 0};
    int64_t left_usec = due_usec - now_usec();
    if (left_usec < 0) left_usec = 0;
    struct timespec left = {left_usec / 1000000, left_usec % 1000000 * 1000};
    if (ppoll(polled, count, due_usec == NEVER ? NULL : &left, NULL) < 0 && errno != EINTR) fail("ppoll");
}

int main(int count, char **words) {
    if (count < 4 || count % 2 || count > 2 + 2 * PORTS_MAX) {
        fputs("usage: relay DELAY PORT TARGET [PORT TARGET]...\n", stderr);
        return 1;
    }
    delay_usec = atol(words[1]);
    for (int i = 2; i < count; i += 2, port_count++) {
        listeners[port_count] = listen_on(words[i]);
        targets[port_count] = atoi(words[i + 1]);
    }
    prctl(PR_SET_TIMERSLACK, 1);                   /* by default the kernel may wake us 50 µs late */
    puts("ready");
    fflush(stdout);
    for (;;) {
        struct pollfd polled[ENDS_MAX + PORTS_MAX + 1];
        wait_for_work(polled);
        struct pollfd *others = polled + end_count;
        if (others[port_count].revents) return 0;
        for (int i = 0; i < end_count; i++)
            if (polled[i].revents & ~POLLOUT && !ends[i].has_ended) receive(&ends[i], &ends[i ^ 1]);
        int64_t now = now_usec();
        for (int i = end_count - 2; i >= 0; i -= 2)
            if (!deliver(&ends[i], now) || !deliver(&ends[i + 1], now)) close_pair(i);
        for (int i = 0; i < port_count; i++)
            if (others[i].revents) join(listeners[i], targets[i]);
    }
}
