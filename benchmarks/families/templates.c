/* A load generator for any commands. An operation is a sequence of commands that are made from templates.
 * Each of `-c` connections sends `-P` operations, waits for all their replies, and sends the next ones,
 * until `-t` seconds have passed or `-n` operations were sent.
 *
 *     templates -p PORT [-c CONNECTIONS] [-P PIPELINE] [-t SECONDS] [-n OPERATIONS] [-r KEYS] [-s SEED]
 *               [-d BYTES] [-o FIRST] [-g GREETING] [-w WORKERS | -u SUBSCRIBERS]
 *               -- WORD... [";" WORD...]... ["|" WORD...] ["&" WORD...]
 *
 *     <key>       a number below KEYS, the same in all commands of an operation
 *     <1000>      a random number below 1000, drawn anew at each place
 *     <value>     BYTES random bytes, by default 100
 *     <text:500>  500 random hexadecimal digits, which zstd compresses by half
 *
 * Keys are drawn at random. With -o they are taken in a fixed, scattered order that has each key once,
 * beginning at its place FIRST.
 *
 * Every second operation is the one behind "|", if there is one. GREETING is an inline command that each
 * connection sends before the clock starts, and that must be answered with OK.
 *
 * The command behind "&" is sent by further connections, the receivers. Workers repeat it, and each operation
 * wakes one of them. Subscribers send it once, and each operation reaches all of them. An operation counts as
 * in flight until it was received, so no queue grows.
 *
 * Prints one JSON object. `errors` counts error replies, also inside arrays, and `misses` the replies that
 * are nil or an empty array. `p50_ms` and `p99_ms` are of the time from sending a pipeline to its last reply.
 * Anything that is not RESP2 ends the program with status 1 and a sentence.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { NOISE_BYTES = 1 << 20, READ_BYTES = 65536, EVENTS = 256, SILENCE_MS_MAX = 60000,
       WORKERS_BLOCK_USEC = 20000 };
static const uint64_t STRIDE = 2147483647;         /* a prime, so its multiples reach each key */

typedef struct {
    char *bytes;
    size_t size, capacity;
} Buffer;

typedef struct {
    char **words;
    int word_count, command_count;
} Template;

typedef struct {
    int fd, is_receiver, waits_to_write;
    long replies_due;
    double sent_seconds;
    Buffer out, in;
    size_t out_sent;
} Connection;

static Template operation, alternative, receiving;
static const char *greeting;
static int port, connections = 50, pipeline = 1, workers, subscribers, epoll, idle_count;
static long operations_max = LONG_MAX, keys = 1, first = -1, value_bytes = 100;
static long sent, received, replies_due, errors, misses;
static double seconds_max = 1e9;
static uint64_t state;
static char noise[NOISE_BYTES], text[NOISE_BYTES], first_error[200];
static Buffer latencies;                           /* a double for each pipeline, in seconds */
static Connection **idle;                          /* senders that have all their replies */

static void fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    exit(1);
}

static double now_seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec + now.tv_nsec / 1e9;
}

static uint64_t draw(void) {                       /* xorshift64* */
    state ^= state >> 12;
    state ^= state << 25;
    state ^= state >> 27;
    return state * 0x2545F4914F6CDD1DULL >> 8;
}

static void reserve(Buffer *buffer, size_t more) {
    if (buffer->size + more <= buffer->capacity) return;
    buffer->capacity = 2 * (buffer->size + more);
    buffer->bytes = realloc(buffer->bytes, buffer->capacity);
    if (!buffer->bytes) fail("no memory");
}

static void append(Buffer *buffer, const char *bytes, size_t size) {
    reserve(buffer, size + 1);
    memcpy(buffer->bytes + buffer->size, bytes, size);
    buffer->size += size;
}

static void append_number(Buffer *buffer, uint64_t number) {
    char digits[20], *end = digits + sizeof digits, *at = end;
    do *--at = '0' + number % 10; while (number /= 10);
    append(buffer, at, end - at);
}

static void append_header(Buffer *buffer, const char *kind, size_t count) {
    append(buffer, kind, 1);
    append_number(buffer, count);
    append(buffer, "\r\n", 2);
}

/* Append the placeholder at `at`, or its "<" if it is none. Return the position behind it. */
static const char *append_placeholder(Buffer *word, const char *at, long key) {
    if (!strncmp(at, "<key>", 5)) {
        append_number(word, key);
        return at + 5;
    }
    if (!strncmp(at, "<value>", 7)) {
        append(word, noise + draw() % (NOISE_BYTES - value_bytes), value_bytes);
        return at + 7;
    }
    char *end;
    if (!strncmp(at, "<text:", 6)) {
        long size = strtol(at + 6, &end, 10);
        if (size < 1 || size >= NOISE_BYTES || *end != '>') fail("no size of a text: %.20s", at);
        append(word, text + draw() % (NOISE_BYTES - size), size);
        return end + 1;
    }
    long bound = strtol(at + 1, &end, 10);
    if (bound > 0 && *end == '>') {
        append_number(word, draw() % bound);
        return end + 1;
    }
    append(word, at, 1);
    return at + 1;
}

static void append_word(Buffer *out, const char *at, long key) {
    static Buffer word;
    word.size = 0;
    do {
        size_t plain = strcspn(at, "<");
        append(&word, at, plain);
        at += plain;
        if (*at) at = append_placeholder(&word, at, key);
    } while (*at);
    append_header(out, "$", word.size);
    append(out, word.bytes, word.size);
    append(out, "\r\n", 2);
}

static void append_commands(Buffer *out, const Template *template, long key) {
    for (int start = 0, end; start < template->word_count; start = end + 1) {
        for (end = start; end < template->word_count && strcmp(template->words[end], ";"); end++) continue;
        append_header(out, "*", end - start);
        for (int i = start; i < end; i++) append_word(out, template->words[i], key);
    }
}

static void flush(Connection *client) {
    while (client->out_sent < client->out.size) {
        ssize_t size = write(client->fd, client->out.bytes + client->out_sent,
                             client->out.size - client->out_sent);
        if (size < 0 && errno == EAGAIN) break;
        if (size < 0) fail("write: %s", strerror(errno));
        client->out_sent += size;
    }
    int waits = client->out_sent < client->out.size;
    if (!waits) client->out.size = client->out_sent = 0;
    if (waits == client->waits_to_write) return;
    struct epoll_event event = {EPOLLIN | (waits ? EPOLLOUT : 0), {.ptr = client}};
    epoll_ctl(epoll, EPOLL_CTL_MOD, client->fd, &event);
    client->waits_to_write = waits;
}

static void send_batch(Connection *client) {
    for (int i = 0; i < pipeline && sent < operations_max; i++, sent++) {
        const Template *next = sent % 2 && alternative.word_count ? &alternative : &operation;
        append_commands(&client->out, next, (first < 0 ? draw() : (first + sent) * STRIDE) % keys);
        client->replies_due += next->command_count;
    }
    replies_due += client->replies_due;
    client->sent_seconds = now_seconds();
    flush(client);
}

static void finish_batch(Connection *client) {
    double seconds = now_seconds() - client->sent_seconds;
    append(&latencies, (const char *)&seconds, sizeof seconds);
    idle[idle_count++] = client;
}

static int compare_seconds(const void *left, const void *right) {
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

/* Return the latency that this share of the pipelines did not exceed. */
static double percentile_ms(double share) {
    double *seconds = (double *)latencies.bytes;
    size_t count = latencies.size / sizeof *seconds;
    qsort(seconds, count, sizeof *seconds, compare_seconds);
    return 1000 * seconds[(size_t)(share * count)];
}

static void send_receiving(Connection *client) {
    append_commands(&client->out, &receiving, 0);
    flush(client);
}

/* Return the end of the reply at `at`, or NULL if it is incomplete. `error` gets an error reply in it. */
static const char *end_of_reply(const char *at, const char *end, const char **error) {
    const char *next = memchr(at, '\n', end - at);
    if (!next++) return NULL;
    if (!memchr("+-:$*", *at, 5)) fail("no reply: %.*s", (int)(next - at), at);
    if (*at == '-') *error = at;
    long count = *at == '$' || *at == '*' ? strtol(at + 1, NULL, 10) : -1;
    if (*at == '$' && count >= 0) return end - next >= count + 2 ? next + count + 2 : NULL;
    while (next && count-- > 0) next = end_of_reply(next, end, error);
    return next;
}

/* Count an error reply. Keep the first, as the content of a JSON string. */
static void note_error(const char *error) {
    if (errors++) return;
    for (size_t i = 0; error[i] != '\r' && error[i] != '\n' && i < sizeof first_error - 1; i++)
        first_error[i] = error[i] < ' ' || error[i] == '"' || error[i] == '\\' ? ' ' : error[i];
}

static void take_reply(Connection *client, const char *reply, const char *error) {
    if (error) note_error(error);
    misses += !memcmp(reply, "$-", 2) || !memcmp(reply, "*-", 2) || !memcmp(reply, "*0", 2);
    if (error && (workers || subscribers)) fail("an operation will not be received: %s", first_error);
    if (client->replies_due) {
        replies_due--;
        if (!--client->replies_due && !client->is_receiver) finish_batch(client);
    } else if (client->is_receiver) {
        received++;
        if (workers) send_receiving(client);
    } else {
        fail("more replies than commands");
    }
}

static void read_replies(Connection *client) {
    Buffer *in = &client->in;
    reserve(in, READ_BYTES);
    ssize_t size = read(client->fd, in->bytes + in->size, in->capacity - in->size);
    if (size < 0 && errno == EAGAIN) return;
    if (size <= 0) fail("the server closed a connection");
    const char *at = in->bytes, *end = at + in->size + size, *next, *error = NULL;
    for (; (next = end_of_reply(at, end, &error)); at = next, error = NULL) take_reply(client, at, error);
    in->size = end - at;
    memmove(in->bytes, at, in->size);
}

static void poll_once(void) {
    struct epoll_event events[EVENTS];
    int ready = epoll_wait(epoll, events, EVENTS, SILENCE_MS_MAX);
    if (ready < 0 && errno == EINTR) return;
    if (ready <= 0) fail("the server said nothing for %d s", SILENCE_MS_MAX / 1000);
    for (int i = 0; i < ready; i++) {
        if (events[i].events & EPOLLOUT) flush(events[i].data.ptr);
        if (events[i].events & ~EPOLLOUT) read_replies(events[i].data.ptr);
    }
}

static void greet(int fd) {
    char reply[200] = "";
    if (dprintf(fd, "%s\r\n", greeting) < 0 || read(fd, reply, sizeof reply - 1) < 0)
        fail("%s: %s", greeting, strerror(errno));
    if (strcmp(reply, "+OK\r\n")) fail("%s: %s", greeting, reply);
}

static Connection *open_connection(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int on = 1;
    Connection *client = calloc(1, sizeof *client);
    if (!client) fail("no memory");
    client->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (client->fd < 0 || connect(client->fd, (void *)&address, sizeof address))
        fail("port %d: %s", port, strerror(errno));
    setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (greeting) greet(client->fd);
    struct epoll_event event = {EPOLLIN, {.ptr = client}};
    if (fcntl(client->fd, F_SETFL, O_NONBLOCK) || epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event))
        fail("cannot watch a connection: %s", strerror(errno));
    return client;
}

/* A subscription is confirmed by a reply. Nothing tells that a worker is blocked, so workers get some time. */
static void start_receivers(void) {
    for (int i = 0; i < workers + subscribers; i++) {
        Connection *client = open_connection();
        client->is_receiver = 1;
        client->replies_due = subscribers ? 1 : 0;
        replies_due += client->replies_due;
        send_receiving(client);
    }
    while (replies_due) poll_once();
    if (workers) usleep(WORKERS_BLOCK_USEC);
}

static long operations_not_received(void) {
    return workers ? sent - received : subscribers ? sent - received / subscribers : 0;
}

/* Return the template that begins at `words` and ends before "|", "&" or the end. */
static Template template_at(char **words) {
    Template template = {words, 0, 1};
    for (; *words && strcmp(*words, "&") && strcmp(*words, "|"); words++, template.word_count++)
        template.command_count += !strcmp(*words, ";");
    return template;
}

static void parse(int count, char **words) {
    for (int option; (option = getopt(count, words, "p:c:P:t:n:r:s:d:o:g:w:u:")) != -1;)
        switch (option) {
        case 'p': port = atoi(optarg); break;
        case 'c': connections = atoi(optarg); break;
        case 'P': pipeline = atoi(optarg); break;
        case 't': seconds_max = atof(optarg); break;
        case 'n': operations_max = atol(optarg); break;
        case 'r': keys = atol(optarg); break;
        case 's': state = strtoull(optarg, NULL, 10); break;
        case 'd': value_bytes = atol(optarg); break;
        case 'o': first = atol(optarg); break;
        case 'g': greeting = optarg; break;
        case 'w': workers = atoi(optarg); break;
        case 'u': subscribers = atoi(optarg); break;
        default: exit(1);
        }
    if (port < 1 || connections < 1 || pipeline < 1 || seconds_max <= 0 || operations_max < 1 || keys < 1 ||
        workers < 0 || subscribers < 0 || value_bytes < 1 || value_bytes >= NOISE_BYTES)
        fail("a number is out of range");
    operation = template_at(words + optind);
    char **rest = words + optind + operation.word_count;
    if (*rest && !strcmp(*rest, "|")) {
        alternative = template_at(rest + 1);
        rest += 1 + alternative.word_count;
    }
    if (*rest) receiving = template_at(rest + 1);
    if (!operation.word_count || !!workers + !!subscribers != !!receiving.word_count)
        fail("a command is needed, and one behind \"&\" for either workers or subscribers");
    state = (state + 1) * 0x9E3779B97F4A7C15ULL;   /* never 0 */
    for (int i = 0; i < NOISE_BYTES; i++) noise[i] = draw() >> 48;
    for (int i = 0; i < NOISE_BYTES; i++) text[i] = "0123456789abcdef"[noise[i] & 15];
}

int main(int count, char **words) {
    parse(count, words);
    epoll = epoll_create1(0);
    idle = calloc(connections, sizeof *idle);
    if (epoll < 0 || !idle) fail("cannot start: %s", strerror(errno));
    start_receivers();
    while (idle_count < connections) idle[idle_count++] = open_connection();
    double began = now_seconds();
    for (;;) {
        if (sent && now_seconds() - began >= seconds_max) operations_max = sent;
        while (idle_count && sent < operations_max && operations_not_received() < (long)connections * pipeline)
            send_batch(idle[--idle_count]);
        if (!replies_due && operations_not_received() <= 0) break;
        poll_once();
    }
    double seconds = now_seconds() - began;
    printf("{\"operations\": %ld, \"seconds\": %.6f, \"errors\": %ld, \"first_error\": \"%s\", "
           "\"misses\": %ld, \"p50_ms\": %.4f, \"p99_ms\": %.4f}\n",
           sent, seconds, errors, first_error, misses, percentile_ms(0.5), percentile_ms(0.99));
    return 0;
}
