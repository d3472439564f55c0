/* A load generator for the core workloads of YCSB (Cooper et al., "Benchmarking Cloud Serving Systems with
 * YCSB", 2010).
 *
 *     workloads -k KEYS -f [-h] PORT
 *     workloads -k KEYS -n OPERATIONS [-u PERCENT] [-m] [-r RATE] [-h] [-w] [-s SEED] [-l OPERATIONS]
 *               [-t SLOTS] [-o FILE] PORT...
 *
 *     -f  write each record once, in a scattered order
 *     -u  the share of the operations that update a record; the others read one
 *     -m  an update reads its record first
 *     -r  operations a second, which arrive as a Poisson process; without it, each follows the last at once
 *     -h  records are hashes of ten fields: a read is HGETALL, and an update is HSET of one field
 *     -w  WAIT 1 1000 follows each write
 *     -l  print an empty line when so many operations, the lead-in, were answered
 *     -t  a file with a byte for each slot: which of the ports gets its keys; without it, clients divide them
 *     -o  a file that gets a double for each operation: the milliseconds from when it was due until its end
 *
 * Each client has one command in flight. An operation goes to the client that has been idle longest, or waits
 * for one. Records are drawn by Zipf's law, and their ranks are scattered over the keys.
 *
 * A cell is a string or a field. Its value consists of hexadecimal digits: its version, and then random ones
 * that follow from cell and version. The version is the start of the run in microseconds plus the number of
 * the operation, so it rises from run to run. Several clients may write a cell at once, in any order. A read
 * is stale if its version was acknowledged before another was sent that was acknowledged before the read.
 */

#include "../sustained/open_loop.h"

#include <inttypes.h>
#include <math.h>

enum { CLIENTS = 32, PORTS_MAX = 16, SLOTS = 16384, RECORD_BYTES = 1024, HASH_FIELDS = 10, FIELD_BYTES = 100,
       VERSION_DIGITS = 16 };
static const double ZIPF_EXPONENT = 0.99;

typedef enum { IDLE, READING, WRITING, WAITING } Step;
typedef struct Client Client;

typedef struct {
    Connection connection;                         /* the first field, since epoll has its address */
    Client *client;
} Link;

struct Client {
    Link links[PORTS_MAX];
    Connection *connection;                        /* of the operation in flight */
    Step step;
    long number;
    long floors[HASH_FIELDS];                      /* of the record's cells, when the read was sent */
    char name[32];
};

typedef struct {
    long key;
    int field, is_update;
    double due_seconds;                            /* after the start */
    long sent_at, acknowledged_at;                 /* of its write, in `write_events`; 0 until then */
} Operation;

static Client clients[CLIENTS], *idle_clients[CLIENTS];    /* the latter is a ring */
static Operation *operations;
static long *floors;                               /* for each cell, the last `sent_at` that was acknowledged */
static long started_count, write_events, lead_in;
static int is_fill, is_hash, reads_first, waits, update_percent, fields = 1, port_count;
static uint64_t first_version;
static const char *slots_path, *latencies_path;
static unsigned char slot_ports[SLOTS];

/* ---------------------------------------------------------------------------------- operations */

static double draw_fraction(void) {
    return (draw() >> 3) / (double)(1ULL << 53);
}

/* `sums` has the weight of all ranks up to each. */
static long draw_rank(const double *sums) {
    double drawn = draw_fraction() * sums[keys - 1];
    long low = 0, high = keys - 1;
    while (low < high) {
        long middle = (low + high) / 2;
        if (sums[middle] <= drawn) low = middle + 1;
        else high = middle;
    }
    return low;
}

/* Return the keys in an order that is the same in all runs, and unrelated to that of the fill. */
static long *keys_by_rank(void) {
    long *order = calloc(keys, sizeof *order);
    if (!order) fail("no memory");
    for (long key = 0; key < keys; key++) {
        long place = scramble(key) % (key + 1);
        order[key] = order[place];
        order[place] = key;
    }
    return order;
}

static void plan_load(void) {
    double *sums = malloc(keys * sizeof *sums), sum = 0, seconds = 0;
    long *order = keys_by_rank();
    if (!sums) fail("no memory");
    for (long rank = 0; rank < keys; rank++) {
        sum += pow(rank + 1, -ZIPF_EXPONENT);
        sums[rank] = sum;
    }
    for (Operation *next = operations; next < operations + commands; next++) {
        if (rate) seconds -= log(1 - draw_fraction()) / rate;
        next->due_seconds = seconds;
        next->key = order[draw_rank(sums)];
        next->field = draw() % fields;
        next->is_update = 100 * draw_fraction() < update_percent;
    }
    free(sums);
    free(order);
}

static void plan_fill(void) {
    for (long number = 0; number < commands; number++)
        operations[number] = (Operation){.key = number * STRIDE % keys, .is_update = 1};
}

/* ------------------------------------------------------------------------------------ commands */

/* The next call overwrites the value. Its version is masked, so that it compresses no better than the rest. */
static const char *value_of(long cell, uint64_t version) {
    static char value[RECORD_BYTES + 8];
    uint64_t masked = version ^ scramble(cell);
    sprintf(value, "%0*" PRIx64, VERSION_DIGITS, masked);
    write_digits(value + VERSION_DIGITS, value_bytes - VERSION_DIGITS, scramble(scramble(masked) + cell));
    return value;
}

static int slot_of(const char *name) {             /* CRC-16/XMODEM */
    uint16_t crc = 0;
    for (; *name; name++) {
        crc ^= *name << 8;
        for (int bit = 0; bit < 8; bit++) crc = crc << 1 ^ (crc & 0x8000 ? 0x1021 : 0);
    }
    return crc % SLOTS;
}

static const char *command_of(Step step) {
    if (step == WAITING) return "WAIT";
    if (step == READING) return is_hash ? "HGETALL" : "GET";
    return is_hash ? "HSET" : "SET";
}

static void append_text(Client *client, const char *word) {
    append_bulk(&client->connection->out, word, strlen(word));
}

static void begin_command(Client *client, Step step, int arguments) {
    client->step = step;
    append_header(&client->connection->out, "*", 1 + arguments);
    append_text(client, command_of(step));
}

static void send_read(Client *client) {
    memcpy(client->floors, floors + operations[client->number].key * fields, fields * sizeof *floors);
    begin_command(client, READING, 1);
    append_text(client, client->name);
    flush(client->connection);
}

static void send_write(Client *client) {
    Operation *update = &operations[client->number];
    int count = is_fill ? fields : 1;
    update->sent_at = ++write_events;
    begin_command(client, WRITING, is_hash ? 1 + 2 * count : 2);
    append_text(client, client->name);
    for (int field = update->field; field < update->field + count; field++) {
        char name[] = "field0";
        name[5] += field;
        if (is_hash) append_text(client, name);
        const char *value = value_of(update->key * fields + field, first_version + client->number);
        append_bulk(&client->connection->out, value, value_bytes);
    }
    flush(client->connection);
}

static void send_wait(Client *client) {
    begin_command(client, WAITING, 2);
    append_text(client, "1");
    append_text(client, "1000");
    flush(client->connection);
}

/* Give the operations that are due to the idle clients, whichever connection has had a reply. */
static void send_next(Connection *answered) {
    for (; started_count < due_count && started_count < answered_count + CLIENTS; started_count++) {
        Client *client = idle_clients[started_count % CLIENTS];
        Operation *next = &operations[started_count];
        client->number = started_count;
        sprintf(client->name, "key:%0*ld", KEY_DIGITS, next->key);
        client->connection = &client->links[slots_path ? slot_ports[slot_of(client->name)] : 0].connection;
        if (!rate) next->due_seconds = now_seconds() - start_seconds;
        if (next->is_update && !reads_first) send_write(client);
        else send_read(client);
    }
}

static void handle_timer(void) {
    double seconds = now_seconds() - start_seconds;
    for (; due_count < commands && operations[due_count].due_seconds <= seconds; due_count++)
        late_count += rate && seconds - operations[due_count].due_seconds > LATE_SECONDS;
    send_next(NULL);
    if (due_count < commands) set_timer(start_seconds + operations[due_count].due_seconds);
    else close(timer);
}

/* ------------------------------------------------------------------------------------- replies */

/* Return what is wrong with the value at `*at`, or NULL. In that case move `*at` behind it. */
static const char *check_value(const Client *client, int field, const char **at) {
    char *header_end, digits[VERSION_DIGITS + 1] = "";
    if (**at != '$' || strtol(*at + 1, &header_end, 10) != value_bytes) return "no value of the right size";
    const char *value = header_end + 2;
    long cell = operations[client->number].key * fields + field;
    uint64_t version = strtoull(memcpy(digits, value, VERSION_DIGITS), NULL, 16) ^ scramble(cell);
    if (version >= first_version + started_count || memcmp(value, value_of(cell, version), value_bytes))
        return "a value that was never written";
    *at = value + value_bytes + 2;
    if (version < first_version) return client->floors[field] ? "a stale value" : NULL;
    long acknowledged_at = operations[version - first_version].acknowledged_at;
    return acknowledged_at && acknowledged_at < client->floors[field] ? "a stale value" : NULL;
}

static int starts_with(const char *reply, const char *start) {
    return !strncmp(reply, start, strlen(start));
}

static const char *check_hash(const Client *client, const char *at) {
    const char *header = "*20\r\n", *field_start = "$6\r\nfield", *problem = NULL;
    if (!starts_with(at, header)) return "no hash of ten fields";
    at += strlen(header);
    for (int i = 0, seen = 0; i < HASH_FIELDS && !problem; i++) {
        int field = starts_with(at, field_start) ? at[strlen(field_start)] - '0' : -1;
        if (field < 0 || field >= HASH_FIELDS || seen >> field & 1) return "a wrong field";
        seen |= 1 << field;
        at += strlen(field_start) + strlen("0\r\n");
        problem = check_value(client, field, &at);
    }
    return problem;
}

static int is_count_of_replicas(const char *reply) {
    return *reply == ':' && atol(reply + 1) > 0;
}

static const char *check_reply(const Client *client, const char *reply) {
    if (*reply == '-') return reply;
    if (client->step == READING) return is_hash ? check_hash(client, reply) : check_value(client, 0, &reply);
    if (client->step == WAITING) return is_count_of_replicas(reply) ? NULL : "no replica";
    return starts_with(reply, !is_hash ? "+OK\r\n" : is_fill ? ":10\r\n" : ":0\r\n") ? NULL : "a wrong reply";
}

static void acknowledge(Operation *update) {
    long *cell_floor = &floors[update->key * fields + update->field];
    update->acknowledged_at = ++write_events;
    if (update->sent_at > *cell_floor) *cell_floor = update->sent_at;
}

static void finish_operation(Client *client) {
    double due_seconds = start_seconds + operations[client->number].due_seconds;
    latencies_ms[client->number] = 1000 * (last_reply_seconds - due_seconds);
    client->step = IDLE;
    idle_clients[answered_count++ % CLIENTS] = client;
    if (answered_count == lead_in) dprintf(STDOUT_FILENO, "\n");
}

static void handle_reply(Connection *connection, const char *reply) {
    Client *client = ((Link *)connection)->client;
    Operation *current = &operations[client->number];
    /* Kvrocks 2.14 sometimes answers a WAIT twice. */
    if (waits && client->step != WAITING && is_count_of_replicas(reply)) return;
    if (client->step == IDLE || connection != client->connection) fail("more replies than commands");
    const char *problem = check_reply(client, reply);
    if (problem) note_problem(command_of(client->step), current->key, problem);
    else if (client->step == WRITING) acknowledge(current);
    if (client->step == READING && current->is_update) send_write(client);
    else if (client->step == WRITING && waits) send_wait(client);
    else finish_operation(client);
}

/* --------------------------------------------------------------------------------------- start */

static void read_arguments(int count, char **words) {
    for (int option; (option = getopt(count, words, "k:n:u:r:s:l:t:o:fmhw")) != -1;)
        switch (option) {
        case 'k': keys = atol(optarg); break;
        case 'n': commands = atol(optarg); break;
        case 'u': update_percent = atoi(optarg); break;
        case 'r': rate = atof(optarg); break;
        case 's': state = strtoull(optarg, NULL, 10); break;
        case 'l': lead_in = atol(optarg); break;
        case 't': slots_path = optarg; break;
        case 'o': latencies_path = optarg; break;
        case 'f': is_fill = 1; break;
        case 'm': reads_first = 1; break;
        case 'h': is_hash = 1; break;
        case 'w': waits = 1; break;
        default: exit(1);
        }
    if (is_fill) commands = keys;
    if (is_hash) fields = HASH_FIELDS;
    value_bytes = is_hash ? FIELD_BYTES : RECORD_BYTES;
    state = scramble(state) | 1;
    port_count = count - optind;
    if (port_count < 1 || port_count > PORTS_MAX) fail("1 to %d ports are needed", PORTS_MAX);
    if (keys < 1 || (uint64_t)keys >= STRIDE || commands < 1 || rate < 0) fail("a number is out of range");
}

static void read_slots(void) {
    FILE *file = fopen(slots_path, "rb");
    if (!file || fread(slot_ports, 1, SLOTS, file) != SLOTS) fail("%s has no %d bytes", slots_path, SLOTS);
    fclose(file);
    for (int slot = 0; slot < SLOTS; slot++)
        if (slot_ports[slot] >= port_count) fail("slot %d has no port", slot);
}

static void open_clients(char **ports) {
    for (int i = 0; i < CLIENTS; i++) {
        idle_clients[i] = &clients[i];
        for (int place = 0; place < (slots_path ? port_count : 1); place++) {
            Link *link = &clients[i].links[place];
            link->client = &clients[i];
            connect_to(&link->connection, atoi(ports[slots_path ? place : i % port_count]));
        }
    }
}

int main(int count, char **words) {
    read_arguments(count, words);
    signal(SIGPIPE, SIG_IGN);
    epoll = epoll_create1(0);
    operations = calloc(commands, sizeof *operations);
    latencies_ms = calloc(commands, sizeof *latencies_ms);
    floors = calloc(keys * fields, sizeof *floors);
    if (epoll < 0 || !operations || !latencies_ms || !floors) fail("cannot start: %s", strerror(errno));
    if (slots_path) read_slots();
    if (is_fill) plan_fill();
    else plan_load();
    open_clients(words + optind);
    start_seconds = now_seconds();
    last_reply_seconds = start_seconds;
    first_version = 1e6 * start_seconds;
    start_timer();
    while (answered_count < commands) handle_events();
    print_result();
    fflush(stdout);
    if (latencies_path) write_latencies(latencies_path);
    return 0;
}
