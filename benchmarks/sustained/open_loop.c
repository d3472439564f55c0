/* A load generator that sends commands when they are due, whether or not earlier ones were answered.
 *
 *     open_loop fill PORT KEYS VALUE_BYTES
 *     open_loop mixed PORT KEYS VALUE_BYTES COMMANDS RATE FILE
 *
 * `fill` sets each key once, in a scattered order, as fast as the server allows. `mixed` expects the keys as
 * `fill` has left them. Its command number n is due n / RATE seconds after the start, and is a GET of a random
 * key if n is even, and otherwise a SET. FILE gets a double for each command: the milliseconds from when it was
 * due until its reply. So a stall counts for all commands that it delays.
 *
 * Command n belongs to connection n % CLIENTS. Thus a connection either reads or writes, and no GET waits
 * behind a SET of its own connection. A connection has at most DEPTH commands in flight. Its further ones wait
 * here, which counts as latency and takes no memory.
 *
 * A value consists of hexadecimal digits: its version, and then random ones that follow from key and version.
 * All SETs of a key use one connection, so its versions are stored in order. A GET must return the whole value
 * of a version that was sent, and none older than the last that was acknowledged before the GET was sent.
 */

#include "open_loop.h"

enum { CLIENTS = 50, WRITERS = CLIENTS / 2, DEPTH = 16, VERSION_DIGITS = 8 };

typedef struct {
    long key;
    uint32_t version;                              /* that a SET writes, or the oldest that a GET may return */
} Command;

typedef struct {
    Connection connection;                         /* the first field, since epoll has its address */
    long next_to_send, next_to_answer;             /* numbers of commands */
    Command in_flight[DEPTH];
} Client;

typedef struct {
    uint32_t sent, acknowledged;
} Versions;

static Client clients[CLIENTS];
static Versions *versions;                         /* of each key */
static char *scratch_value;
static int is_fill;

/* ------------------------------------------------------------------------------------ commands */

/* Return the value of this version of the key. The next call overwrites it. */
static const char *value_of(long key, uint32_t version) {
    uint64_t seed = scramble((uint64_t)key << 32 | version);
    sprintf(scratch_value, "%0*x", VERSION_DIGITS, version);
    write_digits(scratch_value + VERSION_DIGITS, value_bytes - VERSION_DIGITS, seed);
    return scratch_value;
}

static int is_read(long number) {
    return !is_fill && number % 2 == 0;
}

static double due_seconds(long number) {
    return start_seconds + number / rate;
}

static Command *place_of(Client *client, long number) {
    return &client->in_flight[number / CLIENTS % DEPTH];
}

static Command make_command(long number) {
    if (is_fill) return (Command){number * STRIDE % keys, 0};
    if (is_read(number)) {
        long key = scramble(number) % keys;
        return (Command){key, versions[key].acknowledged};
    }
    long writer = number % CLIENTS / 2;
    long own_keys = (keys - writer + WRITERS - 1) / WRITERS;
    long key = writer + scramble(number) % own_keys * WRITERS;
    return (Command){key, ++versions[key].sent};
}

static void append_command(Buffer *out, long number, Command command) {
    char name[32];
    append_header(out, "*", is_read(number) ? 2 : 3);
    append_bulk(out, is_read(number) ? "GET" : "SET", 3);
    append_bulk(out, name, sprintf(name, "key:%0*ld", KEY_DIGITS, command.key));
    if (!is_read(number)) append_bulk(out, value_of(command.key, command.version), value_bytes);
}

static void send_next(Connection *connection) {
    Client *client = (Client *)connection;
    long end = client->next_to_answer + DEPTH * CLIENTS;
    for (; client->next_to_send < due_count && client->next_to_send < end; client->next_to_send += CLIENTS) {
        Command *command = place_of(client, client->next_to_send);
        *command = make_command(client->next_to_send);
        append_command(&client->connection.out, client->next_to_send, *command);
    }
    flush(&client->connection);
}

static void handle_timer(void) {
    long first_new = due_count;
    double now = now_seconds();
    for (; due_count < commands && due_seconds(due_count) <= now; due_count++)
        late_count += now - due_seconds(due_count) > LATE_SECONDS;
    for (long number = first_new; number < due_count && number < first_new + CLIENTS; number++)
        send_next(&clients[number % CLIENTS].connection);
    if (due_count < commands) set_timer(due_seconds(due_count));
    else close(timer);
}

/* ------------------------------------------------------------------------------------- replies */

/* Return what is wrong with this reply to a GET, or NULL. */
static const char *check_value(const char *reply, Command command) {
    char *header_end, digits[VERSION_DIGITS + 1] = "";
    if (*reply != '$' || strtol(reply + 1, &header_end, 10) != value_bytes) return "no value of the right size";
    const char *value = header_end + 2;
    uint32_t version = strtoul(memcpy(digits, value, VERSION_DIGITS), NULL, 16);
    if (version > versions[command.key].sent || memcmp(value, value_of(command.key, version), value_bytes))
        return "a value that was never written";
    return version < command.version ? "a stale value" : NULL;
}

static void handle_reply(Connection *connection, const char *reply) {
    Client *client = (Client *)connection;
    long number = client->next_to_answer;
    if (number == client->next_to_send) fail("more replies than commands");
    Command command = *place_of(client, number);
    const char *problem = NULL;
    if (*reply == '-') problem = reply;
    else if (is_read(number)) problem = check_value(reply, command);
    else if (strncmp(reply, "+OK\r\n", 5)) problem = "another reply than OK";
    else if (!is_fill) versions[command.key].acknowledged = command.version;
    if (problem) note_problem(is_read(number) ? "GET" : "SET", command.key, problem);
    if (!is_fill) latencies_ms[number] = 1000 * (last_reply_seconds - due_seconds(number));
    client->next_to_answer += CLIENTS;
    answered_count++;
}

/* --------------------------------------------------------------------------------------- start */

static void read_arguments(int count, char **words) {
    is_fill = count == 5 && !strcmp(words[1], "fill");
    if (!is_fill && (count != 8 || strcmp(words[1], "mixed")))
        fail("usage: fill PORT KEYS VALUE_BYTES, or mixed PORT KEYS VALUE_BYTES COMMANDS RATE FILE");
    port = atoi(words[2]);
    keys = atol(words[3]);
    value_bytes = atol(words[4]);
    commands = is_fill ? keys : atol(words[5]);
    rate = is_fill ? 1 : atof(words[6]);
    if (keys < WRITERS || (uint64_t)keys >= STRIDE)
        fail("%d to %ld keys are needed", WRITERS, (long)STRIDE - 1);
    if (port < 1 || value_bytes < VERSION_DIGITS || commands < 1 || rate < 1) fail("a number is out of range");
}

static void open_client(Client *client, long first_number) {
    connect_to(&client->connection, port);
    client->next_to_send = first_number;
    client->next_to_answer = first_number;
}

static void start_fill(void) {
    due_count = commands;
    for (int i = 0; i < CLIENTS; i++) send_next(&clients[i].connection);
}

int main(int count, char **words) {
    read_arguments(count, words);
    signal(SIGPIPE, SIG_IGN);
    epoll = epoll_create1(0);
    versions = calloc(keys, sizeof *versions);
    latencies_ms = calloc(commands, sizeof *latencies_ms);
    scratch_value = malloc(value_bytes + 8);
    if (epoll < 0 || !versions || !latencies_ms || !scratch_value) fail("cannot start: %s", strerror(errno));
    for (int i = 0; i < CLIENTS; i++) open_client(&clients[i], i);
    start_seconds = now_seconds();
    last_reply_seconds = start_seconds;
    if (is_fill) start_fill();
    else start_timer();
    while (answered_count < commands) handle_events();
    print_result();
    if (!is_fill) write_latencies(words[7]);
    return 0;
}
