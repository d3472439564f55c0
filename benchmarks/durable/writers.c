/* A load generator for writes that wait for the disk, in a closed loop or at a fixed rate.
 *
 *     writers RATE BARRIER NODES -p PORT -t SECONDS [further options and the words of templates.c]
 *
 * The connections are divided among NODES ports in a row. BARRIER is an inline command that follows each
 * pipeline, or is empty. With a RATE of 0, a connection sends its next pipeline when it has all replies.
 * Otherwise pipeline n is due n / RATE seconds after the start, and connection n % CONNECTIONS sends it then,
 * whether or not its earlier ones were answered. Latency counts from when a pipeline was due.
 *
 * The pipelines of the first SECONDS are measured. The load goes on until they are all answered, but at most
 * as long again. Otherwise the last ones would meet an idle server, and Redis is slow to answer the last
 * WAITAOF of a load.
 *
 * Prints one JSON object. `operations` counts all that were sent, and `rate` those that were answered in a
 * second while the measurement lasted. `errors` counts error replies, and `late` the pipelines that the
 * program noticed more than a millisecond after they were due.
 */

#include "../sustained/open_loop.h"

typedef struct {
    Connection connection;                         /* the first field, since epoll has its address */
    Buffer due_seconds;                            /* a double for each pipeline that it has sent */
    long reply_count;
} Client;

static Client *clients;
static const char *barrier;
static long replies_per_pipeline, measured_count;
static double measured_rate;                       /* 0 until the measurement has ended */

static int is_measured(double due) {
    return due < start_seconds + seconds_max;
}

static int may_send(void) {
    return !measured_rate && now_seconds() < start_seconds + 2 * seconds_max;
}

static void send_pipeline(Client *client, double due) {
    Buffer *out = &client->connection.out;
    for (int i = 0; i < pipeline; i++) append_commands(out, &operation, draw() % keys);
    if (*barrier) {
        append(out, barrier, strlen(barrier));
        append(out, "\r\n", 2);
    }
    append(&client->due_seconds, (const char *)&due, sizeof due);
    measured_count += is_measured(due);
    due_count++;
    flush(&client->connection);
}

/* If the measured time ends between a reply and the next pipeline, that pipeline ends the measurement. */
static void send_next(Connection *connection) {
    Client *client = (Client *)connection;
    long sent_count = client->due_seconds.size / sizeof(double);
    if (!rate && client->reply_count == sent_count * replies_per_pipeline &&
        (may_send() || is_measured(last_reply_seconds)))
        send_pipeline(client, now_seconds());
}

static double next_due_seconds(void) {
    return start_seconds + due_count / rate;
}

static int has_more_to_send(void) {
    return is_measured(next_due_seconds()) || may_send();
}

static void handle_timer(void) {
    for (double now = now_seconds(); next_due_seconds() <= now && has_more_to_send();) {
        late_count += now - next_due_seconds() > LATE_SECONDS;
        send_pipeline(&clients[due_count % connections], next_due_seconds());
    }
    if (has_more_to_send()) set_timer(next_due_seconds());
    else close(timer);
}

static void finish_pipeline(double due) {
    double seconds = last_reply_seconds - due;
    answered_count++;
    if (is_measured(due)) append(&latencies, (const char *)&seconds, sizeof seconds);
    if (!measured_rate && !is_measured(rate ? next_due_seconds() : last_reply_seconds) &&
        latencies.size == measured_count * sizeof seconds)
        measured_rate = answered_count * pipeline / (last_reply_seconds - start_seconds);
}

static void handle_reply(Connection *connection, const char *reply) {
    Client *client = (Client *)connection;
    size_t place = client->reply_count++ / replies_per_pipeline;
    if (place >= client->due_seconds.size / sizeof(double)) fail("more replies than commands");
    if (*reply == '-') note_error(reply);
    if (client->reply_count % replies_per_pipeline == 0)
        finish_pipeline(((double *)client->due_seconds.bytes)[place]);
}

int main(int count, char **words) {
    if (count < 5) fail("usage: RATE BARRIER NODES -p PORT -t SECONDS [OPTION...] -- WORD...");
    rate = atof(words[1]);
    barrier = words[2];
    int nodes = atoi(words[3]);
    parse(count - 3, words + 3);
    if (rate < 0 || nodes < 1) fail("a number is out of range");
    replies_per_pipeline = pipeline * operation.command_count + !!*barrier;
    signal(SIGPIPE, SIG_IGN);
    epoll = epoll_create1(0);
    clients = calloc(connections, sizeof *clients);
    if (epoll < 0 || !clients) fail("cannot start: %s", strerror(errno));
    for (int i = 0, first_port = port; i < connections; i++)
        connect_to(&clients[i].connection, first_port + i % nodes);
    start_seconds = now_seconds();
    last_reply_seconds = start_seconds;
    if (rate) start_timer();
    else for (int i = 0; i < connections; i++) send_pipeline(&clients[i], start_seconds);
    while (!measured_rate || answered_count < due_count) handle_events();
    printf("{\"operations\": %ld, \"rate\": %.3f, \"p50_ms\": %.4f, \"p99_ms\": %.4f, \"late\": %ld, "
           "\"errors\": %ld, \"first_error\": \"%s\"}\n", due_count * pipeline, measured_rate,
           percentile_ms(0.5), percentile_ms(0.99), late_count, errors, first_error);
    return 0;
}
