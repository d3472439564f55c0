/* What the generators share that send commands when they are due: the event loop, values and the result.
 *
 * The result is one JSON object. `errors` counts error replies, `wrong` all other unexpected replies, and
 * `late` the commands that the program noticed more than a millisecond after they were due.
 */

/* Buffers, connections and the parser of replies are those of the closed-loop generator. */
#define main templates_main
#include "../families/templates.c"
#undef main

#include <signal.h>
#include <sys/timerfd.h>

enum { KEY_DIGITS = 12 };
static const double LATE_SECONDS = 0.001;

static double *latencies_ms;                       /* of each command */
static char first_problem[200];
static int timer;
static long commands, due_count, answered_count, wrong_count, late_count;
static double rate, start_seconds, last_reply_seconds;

/* Each generator defines these. `send_next` is called after the replies that have come together. */
static void handle_timer(void);
static void handle_reply(Connection *connection, const char *reply);
static void send_next(Connection *connection);

static uint64_t scramble(uint64_t number) {        /* SplitMix64 */
    number += 0x9E3779B97F4A7C15ULL;
    number = (number ^ number >> 30) * 0xBF58476D1CE4E5B9ULL;
    number = (number ^ number >> 27) * 0x94D049BB133111EBULL;
    return number ^ number >> 31;
}

/* Write hexadecimal digits that follow from the seed. `out` needs room for seven more. */
static inline void write_digits(char *out, long size, uint64_t seed) {
    for (long at = 0; at < size; at += 8) {
        /* Each of the eight bytes gets a random nibble, and then becomes its digit. */
        const uint64_t ones = 0x0101010101010101ULL;
        uint64_t nibbles = scramble(seed + at) & 15 * ones;
        uint64_t letters = (nibbles + 6 * ones) >> 4 & ones;
        uint64_t digits = nibbles + '0' * ones + ('a' - '0' - 10) * letters;
        memcpy(out + at, &digits, 8);
    }
}

static inline void append_bulk(Buffer *out, const char *bytes, size_t size) {
    append_header(out, "$", size);
    append(out, bytes, size);
    append(out, "\r\n", 2);
}

/* Count an error reply or a wrong one. Keep the first line of the first, as the content of a JSON string. */
static inline void note_problem(const char *command, long key, const char *problem) {
    errors += *problem == '-';
    wrong_count += *problem != '-';
    if (*first_problem) return;
    snprintf(first_problem, sizeof first_problem, "%s key:%0*ld got %.*s", command, KEY_DIGITS, key,
             (int)strcspn(problem, "\r\n"), problem);
    for (char *at = first_problem; *at; at++)
        if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\') *at = ' ';
}

static void connect_to(Connection *connection, int server_port) {
    port = server_port;
    Connection *opened = open_connection();
    *connection = *opened;
    free(opened);
    struct epoll_event event = {EPOLLIN, {.ptr = connection}};
    if (epoll_ctl(epoll, EPOLL_CTL_MOD, connection->fd, &event)) fail("epoll: %s", strerror(errno));
}

/* Let the timer expire at this time. That also clears its last expiry. */
static void set_timer(double seconds) {
    uint64_t nanoseconds = 1e9 * seconds + 1;
    struct itimerspec expiry = {.it_value = {nanoseconds / 1000000000, nanoseconds % 1000000000}};
    if (timerfd_settime(timer, TFD_TIMER_ABSTIME, &expiry, NULL)) fail("timer: %s", strerror(errno));
}

static void start_timer(void) {
    struct epoll_event event = {EPOLLIN, {.ptr = NULL}};
    timer = timerfd_create(CLOCK_MONOTONIC, 0);
    if (timer < 0 || epoll_ctl(epoll, EPOLL_CTL_ADD, timer, &event)) fail("timer: %s", strerror(errno));
    set_timer(start_seconds);
}

static void handle_input(Connection *connection) {
    Buffer *in = &connection->in;
    reserve(in, READ_BYTES);
    ssize_t size = read(connection->fd, in->bytes + in->size, in->capacity - in->size);
    if (size < 0 && errno == EAGAIN) return;
    if (size <= 0) fail("the server closed a connection");
    last_reply_seconds = now_seconds();
    const char *at = in->bytes, *end = at + in->size + size, *next, *error;
    for (; (next = end_of_reply(at, end, &error)); at = next) handle_reply(connection, at);
    in->size = end - at;
    memmove(in->bytes, at, in->size);
    send_next(connection);
}

static void handle_events(void) {
    struct epoll_event events[EVENTS];
    int ready = epoll_wait(epoll, events, EVENTS, SILENCE_MS_MAX);
    for (int i = 0; i < ready; i++) {
        Connection *connection = events[i].data.ptr;
        if (!connection) handle_timer();
        else if (events[i].events & ~EPOLLOUT) handle_input(connection);
        else flush(connection);
    }
    if (now_seconds() - last_reply_seconds >= SILENCE_MS_MAX / 1000)
        fail("the server said nothing for %d s", SILENCE_MS_MAX / 1000);
}

static inline void write_latencies(const char *path) {
    FILE *file = fopen(path, "wb");
    if (!file || fwrite(latencies_ms, sizeof *latencies_ms, commands, file) != (size_t)commands || fclose(file))
        fail("%s: %s", path, strerror(errno));
}

static inline void print_result(void) {
    double cpu_seconds = (double)clock() / CLOCKS_PER_SEC;
    printf("{\"commands\": %ld, \"seconds\": %.6f, \"cpu_seconds\": %.6f, \"late\": %ld, \"errors\": %ld, "
           "\"wrong\": %ld, \"first_problem\": \"%s\"}\n",
           commands, last_reply_seconds - start_seconds, cpu_seconds, late_count, errors, wrong_count,
           first_problem);
}
