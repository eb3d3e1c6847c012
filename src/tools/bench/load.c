/* tools/bench/load.c - see tools/bench/load.h. */
#include "tools/bench/load.h"

#include <errno.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "net/socket/stream.h"
#include "wire/error.h"
#include "wire/pack.h"

enum {
    INPUT = 64 * 1024, /* bytes that one read asks for */
    SPARE_FILES = 64,
    ANSWER = 1, /* types of MessagePack-RPC's messages */
    NOTIFICATION = 2
};

/* --- generating requests -------------------------------------------------------------------------------------- */

/* A kind of request is a list of parts: bytes that are the same in each request, and between them numbers and letters that are drawn. */

enum { DRAWS = 32 }; /* of a number, to differ from the others of its request; then the next free one is taken */

/* zipf: the exponent of tools/bench/zipf.h; 0: all numbers alike. */
static void load_source_begin(struct load_source *source, uint64_t most, double zipf)
{
    *source = (struct load_source){.most = most, .by_zipf = zipf > 0};
    prng_seed(&source->prng, 1);
    if (zipf > 0)
        zipf_prepare(&source->zipf, most, zipf);
}

static uint64_t draw(struct load_source *source)
{
    if (source->by_zipf)
        return zipf_draw(&source->zipf, &source->prng);
    return 1 + prng_below(&source->prng, source->most);
}

static bool is_among(uint64_t number, const uint64_t *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (list[i] == number)
            return true;
    return false;
}

static uint64_t draw_another(struct load_source *source, const uint64_t *earlier, size_t count)
{
    uint64_t number = draw(source);
    for (int i = 1; i < DRAWS && is_among(number, earlier, count); i++)
        number = draw(source);
    while (count < source->most &&
           is_among(number, earlier, count)) /* a steep law gives the same one nearly always */
        number = number % source->most + 1;
    return number;
}

static size_t count_digits(uint64_t number)
{
    size_t count = 1;
    for (; number >= 10; number /= 10)
        count++;
    return count;
}

static void add_digits(struct buffer *out, uint64_t number)
{
    const size_t size = count_digits(number);
    uint8_t *to = buffer_reserve(out, size);
    for (size_t i = size; i > 0; i--, number /= 10)
        to[i - 1] = (uint8_t)('0' + number % 10);
    out->size += size;
}

/* The first characters are drawn, so hardly any two values are the same. */
static void add_letters(struct buffer *out, struct load_source *source, const struct buffer *letters, size_t size)
{
    const uint64_t drawn = (prng_next(&source->prng) & 0x0f0f0f0f0f0f0f0fu) | 0x4040404040404040u;
    buffer_append(out, letters->data, size);
    memcpy(out->data + out->size - size, &drawn, size < sizeof drawn ? size : sizeof drawn);
}

static bool is_number(const struct load_part *part)
{
    return part->kind == LOAD_NUMBER || part->kind == LOAD_DIGITS;
}

/* Returns the bytes of a text that consists of `count` parts. `numbers` are for its digits. */
static size_t text_size(const struct load_part *parts, size_t count, const uint64_t *numbers)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].kind == LOAD_DIGITS    ? count_digits(*numbers++)
                : parts[i].kind == LOAD_LETTERS ? parts[i].size
                                                : parts[i].bytes.size;
    return size;
}

/* Chooses the numbers of a request: its texts begin with their sizes, which depend on them. */
static void choose_numbers(const struct load_request *request, struct load_source *source, uint64_t number,
                           uint64_t *numbers)
{
    size_t count = 0;
    for (size_t i = 0; i < request->parts_count; i++) {
        if (!is_number(&request->parts[i]))
            continue;
        numbers[count] = number > 0 ? number : draw_another(source, numbers, count);
        count++;
    }
}

/* Appends a whole request. `number` stands in all places for numbers; 0: they are drawn, and differ, if a few draws find
 * other ones. */
static void load_request_pack(const struct load_request *request, struct load_source *source, uint64_t id,
                              uint64_t number, struct buffer *out)
{
    uint64_t numbers[LOAD_PARTS_MAX];
    const uint64_t *next = numbers;
    choose_numbers(request, source, number, numbers);
    pack_array(out, request->has_options ? 5 : 4);
    pack_u64(out, 0);
    pack_u64(out, id);
    for (size_t i = 0; i < request->parts_count; i++) {
        const struct load_part *part = &request->parts[i];
        if (part->kind == LOAD_BYTES) {
            buffer_append(out, part->bytes.data, part->bytes.size);
        } else if (part->kind == LOAD_LETTERS) {
            add_letters(out, source, &request->letters, part->size);
        } else if (part->kind == LOAD_NUMBER) {
            pack_u64(out, *next++);
        } else if (part->kind == LOAD_DIGITS) {
            add_digits(out, *next++);
        } else {
            pack_text_head(out, text_size(part + 1, part->size, next), part->kind == LOAD_TEXT);
        }
    }
}

/* Sets the parts: the bytes after the id of [0, id, name, args] or [0, id, name, args, options] (wire/request.h). The bytes are
 * copied. load_request_close frees them. */
static void load_request_set(struct load_request *request, bool has_options, const struct load_part *parts,
                             size_t count)
{
    struct buffer *letters = &request->letters;
    CHECK(count <= LOAD_PARTS_MAX);
    for (size_t i = 0; i < count; i++)
        CHECK((parts[i].kind != LOAD_TEXT && parts[i].kind != LOAD_BINARY) || parts[i].size < count - i);
    request->has_options = has_options;
    request->parts_count = count;
    for (size_t i = 0; i < count; i++) {
        request->parts[i] = parts[i];
        if (parts[i].kind == LOAD_BYTES) {
            uint8_t *copy = mem_alloc(parts[i].bytes.size);
            memcpy(copy, parts[i].bytes.data, parts[i].bytes.size);
            request->parts[i].bytes.data = copy;
        }
        while (parts[i].kind == LOAD_LETTERS && letters->size < parts[i].size)
            buffer_append_byte(letters, (uint8_t)('a' + (letters->size * 7 + letters->size / 61) % 26));
    }
}

static void load_request_close(struct load_request *request)
{
    for (size_t i = 0; i < request->parts_count; i++)
        mem_free((void *)(uintptr_t)request->parts[i].bytes.data);
    buffer_close(&request->letters);
    request->parts_count = 0;
}

static const uint64_t second_ns = 1000000000u;
static const uint64_t late_ns = 6000000000u; /* a node answers within 5 s; later answers are given up */

struct load_connection {
    struct stream stream; /* fd -1: missing */
    struct buffer in;
    struct buffer out;
    size_t written;    /* bytes of `out` that are sent */
    bool blocked;      /* waits for room to send */
    bool is_listed;    /* in load.unsent */
    uint64_t *due_ns;  /* by a request's id; 0: the id is free */
    uint16_t *free_id; /* a stack */
    uint32_t free_count;
};

struct load {
    struct load_options options;
    struct load_request requests[LOAD_REQUESTS_MAX];
    size_t requests_count;
    struct load_source source;
    struct load_connection *connections;
    struct load_connection **unsent; /* those with requests that were not yet tried to send */
    uint32_t unsent_count;
    uint32_t missing;
    uint32_t turn;                        /* the connection that gets the next request of a rate */
    uint64_t waiting;                     /* requests without an answer */
    uint64_t made;                        /* requests so far */
    uint64_t start_ns, from_ns, until_ns; /* of the run, and of the time that counts */
    uint64_t last_ns;                     /* when something came last */
    bool is_over;
    struct platform_poller *poller;
    struct load_counts counts;
};

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * second_ns + (uint64_t)t.tv_nsec;
}

static void add_request(struct load *load, struct load_connection *connection, uint64_t due_ns)
{
    const bool is_second = load->requests_count > 1 && prng_chance(&load->source.prng, load->options.second_share);
    const uint32_t id = connection->free_id[--connection->free_count];
    connection->due_ns[id] = due_ns;
    load->made++;
    load->waiting++;
    load_request_pack(&load->requests[is_second ? 1 : 0], &load->source, id, load->options.each ? load->made : 0,
                      &connection->out);
    if (!connection->is_listed) {
        connection->is_listed = true;
        load->unsent[load->unsent_count++] = connection;
    }
}

/* --- answers ------------------------------------------------------------------------------------------------------- */

static bool counts_at(const struct load *load, uint64_t ns)
{
    return ns >= load->from_ns && ns < load->until_ns;
}

static void count_error(struct load *load, struct slice code, struct slice message, uint64_t times)
{
    struct load_counts *counts = &load->counts;
    size_t at = 0;
    while (at < counts->errors_count && !slice_equal(slice_text(counts->errors[at].code), code))
        at++;
    if (at == LOAD_CODES_MAX)
        at--;
    struct load_error *error = &counts->errors[at];
    if (at == counts->errors_count) {
        const bool is_last = ++counts->errors_count == LOAD_CODES_MAX;
        code = is_last ? slice_text("OTHERS") : code;
        code.size = code.size < sizeof error->code ? code.size : sizeof error->code - 1;
        message.size = message.size < sizeof error->message ? message.size : sizeof error->message - 1;
        memcpy(error->code, code.data, code.size);
        memcpy(error->message, message.data, message.size);
    }
    error->count += times;
    counts->refused += times;
}

/* Takes the answer to a request that was due at `due_ns`. `error` is a packed nil or map. */
static void count_answer(struct load *load, uint64_t due_ns, uint64_t now, struct slice error)
{
    struct slice code;
    struct slice message;
    struct slice data;
    load->counts.heard++;
    if (error.size > 1) {
        if (error_unpack(error, &code, &message, &data) != STATUS_OK)
            code = message = slice_text("an answer without a code");
        if (counts_at(load, due_ns))
            count_error(load, code, message, 1);
        return;
    }
    load->counts.good++;
    load->counts.answered += counts_at(load, now);
    if (counts_at(load, due_ns))
        latencies_add(&load->counts.latencies, now - due_ns);
}

static void free_id(struct load *load, struct load_connection *connection, uint32_t id)
{
    connection->due_ns[id] = 0;
    connection->free_id[connection->free_count++] = (uint16_t)id;
    load->waiting--;
}

/* Returns false for a message that no node sends. */
static bool take_message(struct load *load, struct load_connection *connection, struct slice message, uint64_t now)
{
    struct pack_reader reader = pack_reader_make(message);
    struct slice error;
    uint32_t count = 0;
    uint64_t type = 0;
    uint64_t id = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || pack_read_u64(&reader, &type) != STATUS_OK)
        return false;
    if (type == NOTIFICATION) /* the node says goodbye: it closes the connection next */
        return true;
    if (type != ANSWER || pack_read_u64(&reader, &id) != STATUS_OK || id >= load->options.depth ||
        connection->due_ns[id] == 0 || pack_skip(&reader, PACK_SKIP_DEPTH, &error) != STATUS_OK)
        return false;
    const uint64_t due_ns = connection->due_ns[id];
    free_id(load, connection, (uint32_t)id);
    count_answer(load, due_ns, now, error);
    return true;
}

static bool take_messages(struct load *load, struct load_connection *connection, uint64_t now)
{
    struct pack_reader reader = pack_reader_make(buffer_slice(&connection->in));
    struct slice message;
    enum status status = STATUS_OK;
    while ((status = pack_skip(&reader, PACK_SKIP_DEPTH, &message)) == STATUS_OK)
        if (!take_message(load, connection, message, now))
            return false;
    buffer_consume(&connection->in, connection->in.size - pack_rest(&reader).size);
    return status == STATUS_INCOMPLETE;
}

/* --- connections --------------------------------------------------------------------------------------------------- */

/* Closes a connection whose other side has gone. Its requests will have no answer. */
static void lose(struct load *load, struct load_connection *connection)
{
    for (uint32_t id = 0; id < load->options.depth; id++) {
        if (connection->due_ns[id] == 0)
            continue;
        if (counts_at(load, connection->due_ns[id]))
            count_error(load, slice_text("LOST"), slice_text("the connection was closed before the answer"), 1);
        free_id(load, connection, id);
    }
    stream_close(&connection->stream);
    platform_poller_set(load->poller, (uint32_t)(connection - load->connections), -1, false);
    load->missing++;
}

static void flush(struct load *load, struct load_connection *connection)
{
    struct buffer *out = &connection->out;
    bool is_broken = !stream_flush(&connection->stream);
    while (!is_broken && connection->written < out->size) {
        const ssize_t put =
            stream_write(&connection->stream, out->data + connection->written, out->size - connection->written);
        if (put < 0) {
            is_broken = errno != EAGAIN && errno != EINTR;
            break;
        }
        connection->written += (size_t)put;
    }
    if (is_broken) {
        lose(load, connection);
        return;
    }
    if (connection->written == out->size) {
        buffer_clear(out);
        connection->written = 0;
    }
    const bool blocked = out->size > 0 || stream_pending(&connection->stream) > 0;
    if (blocked == connection->blocked)
        return;
    connection->blocked = blocked;
    platform_poller_set(load->poller, (uint32_t)(connection - load->connections), connection->stream.fd, blocked);
}

/* Sends the requests that were made since the last call. */
static void flush_unsent(struct load *load)
{
    for (uint32_t i = 0; i < load->unsent_count; i++) {
        load->unsent[i]->is_listed = false;
        if (load->unsent[i]->stream.fd >= 0)
            flush(load, load->unsent[i]);
    }
    load->unsent_count = 0;
}

static void receive(struct load *load, struct load_connection *connection)
{
    ssize_t got = 0;
    do {
        got = stream_read(&connection->stream, buffer_reserve(&connection->in, INPUT), INPUT);
        if (got < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        connection->in.size += got > 0 ? (size_t)got : 0;
        if (got <= 0 || !take_messages(load, connection, now_ns())) {
            lose(load, connection);
            return;
        }
    } while (got == INPUT || stream_has_input(&connection->stream));
}

void load_connect(struct load *load, struct stream *stream)
{
    struct load_connection *connection = load->connections;
    CHECK(load->missing > 0);
    while (connection->stream.fd >= 0)
        connection++;
    connection->stream = *stream;
    *stream = (struct stream){.fd = -1};
    buffer_clear(&connection->in);
    buffer_clear(&connection->out);
    connection->written = 0;
    connection->blocked = false;
    platform_poller_set(load->poller, (uint32_t)(connection - load->connections), connection->stream.fd, false);
    load->missing--;
}

/* --- the run ------------------------------------------------------------------------------------------------------- */

/* True while requests that are due at `due_ns` belong to the run. */
static bool goes_on(const struct load *load, uint64_t due_ns)
{
    return load->options.each ? load->made < load->options.numbers : due_ns < load->until_ns;
}

/* The closed loop: keeps the connection full. */
static void fill(struct load *load, struct load_connection *connection, uint64_t now)
{
    while (connection->stream.fd >= 0 && connection->free_count > 0 && goes_on(load, now))
        add_request(load, connection, now);
}

static uint64_t next_due_ns(const struct load *load)
{
    const uint64_t seconds = load->made / load->options.rate;
    const uint64_t rest = load->made % load->options.rate;
    return load->start_ns + seconds * second_ns + rest * second_ns / load->options.rate;
}

/* Returns how many requests of a rate are due before `ns`. */
static uint64_t due_before(const struct load *load, uint64_t ns)
{
    const uint64_t since = ns > load->start_ns ? ns - load->start_ns : 0;
    const uint64_t rest = since % second_ns * load->options.rate;
    return since / second_ns * load->options.rate + (rest + second_ns - 1) / second_ns;
}

/* Makes the requests of a rate that are due, over the connections in turn, as far as these have room. */
static void make_due(struct load *load, uint64_t now)
{
    const uint32_t count = load->options.connections;
    uint32_t passed = 0; /* connections without room, one after another */
    for (uint64_t due_ns = next_due_ns(load); due_ns <= now && goes_on(load, due_ns) && passed < count;) {
        struct load_connection *connection = &load->connections[load->turn++ % count];
        const bool has_room = connection->stream.fd >= 0 && connection->free_count > 0;
        passed = has_room ? 0 : passed + 1;
        if (!has_room)
            continue;
        add_request(load, connection, due_ns);
        due_ns = next_due_ns(load);
    }
}

/* Waits for events until `until_ns`, or until the next request of a rate is due. Returns their number; -1: a signal came. */
static int wait_for_events(struct load *load, uint64_t now, uint64_t until_ns, struct platform_event *events)
{
    const uint64_t due_ns = load->options.rate > 0 ? next_due_ns(load) : until_ns;
    return platform_poller_wait(load->poller, (due_ns > now && due_ns < until_ns ? due_ns : until_ns) - now,
                                events);
}

/* Counts the requests that nobody has answered, and those of a rate that could not be sent. */
static void give_up(struct load *load)
{
    static const char late[] = "no answer came within 6 s after the run";
    uint64_t unanswered = 0;
    for (uint32_t i = 0; i < load->options.connections; i++)
        for (uint32_t id = 0; id < load->options.depth; id++)
            unanswered += counts_at(load, load->connections[i].due_ns[id]);
    if (unanswered > 0)
        count_error(load, slice_text("TIMEOUT"), slice_text(late), unanswered);
    if (load->options.rate == 0 || load->options.each)
        return;
    const uint64_t all = due_before(load, load->until_ns);
    const uint64_t warm = due_before(load, load->from_ns);
    const uint64_t from = load->made > warm ? load->made : warm;
    const char *why = load_missing(load) == load->options.connections
                          ? "no node could be reached"
                          : "too many earlier requests had no answer yet";
    if (all > from)
        count_error(load, slice_text("UNSENT"), slice_text(why), all - from);
}

/* Returns whether the run is over: all requests are sent, and answered or too late. */
static bool check_end(struct load *load, uint64_t now)
{
    const bool has_more = goes_on(load, load->options.rate > 0 ? next_due_ns(load) : now);
    const bool is_late = now >= (load->options.each ? load->last_ns : load->until_ns) + late_ns;
    if ((has_more || load->waiting > 0) && (!is_late || (has_more && load->options.each)))
        return false;
    if (has_more || load->waiting > 0)
        give_up(load);
    if (load->options.each)
        load->until_ns = load->last_ns;
    return true;
}

static void begin(struct load *load, uint64_t now)
{
    const struct load_options *options = &load->options;
    load->start_ns = load->last_ns = now;
    load->from_ns = now + (options->each ? 0 : (uint64_t)(options->warm_seconds * 1e9));
    load->until_ns = options->each ? UINT64_MAX : load->from_ns + (uint64_t)(options->seconds * 1e9);
}

bool load_go(struct load *load, double seconds)
{
    struct platform_event events[PLATFORM_EVENTS_MAX];
    uint64_t now = now_ns();
    const uint64_t end_ns = now + (uint64_t)(seconds * 1e9);
    if (load->start_ns == 0)
        begin(load, now);
    for (uint32_t i = 0; i < load->options.connections && load->options.rate == 0; i++)
        fill(load, &load->connections[i], now);
    while (!load->is_over && now < end_ns) {
        if (load->options.rate > 0)
            make_due(load, now);
        flush_unsent(load);
        const int ready = wait_for_events(load, now, end_ns, events);
        now = now_ns();
        for (int i = 0; i < ready; i++) {
            struct load_connection *connection = &load->connections[events[i].slot];
            if (events[i].readable)
                receive(load, connection);
            if (events[i].writable && connection->stream.fd >= 0)
                flush(load, connection);
            if (load->options.rate == 0)
                fill(load, connection, now);
        }
        load->last_ns = ready > 0 ? now : load->last_ns;
        load->is_over = load->is_over || check_end(load, now);
        if (ready < 0)
            break;
    }
    return !load->is_over;
}

void load_finish(struct load *load)
{
    const uint64_t now = now_ns();
    load->until_ns = now < load->until_ns ? now : load->until_ns;
    load->is_over = true;
}

const struct load_counts *load_get_counts(struct load *load)
{
    const uint64_t now = now_ns();
    /* A run at a rate is over with its last answer. Its requests were those of all its time. */
    const uint64_t until_ns = now < load->until_ns && !load->is_over ? now : load->until_ns;
    load->counts.seconds = until_ns > load->from_ns ? (double)(until_ns - load->from_ns) / 1e9 : 0;
    return &load->counts;
}

void load_disconnect(struct load *load)
{
    for (uint32_t i = 0; i < load->options.connections; i++)
        if (load->connections[i].stream.fd >= 0)
            lose(load, &load->connections[i]);
}

uint32_t load_missing(const struct load *load)
{
    return load->missing;
}

/* Raises the limit of this process, as far as it may, if it is too low for so many connections. */
static void allow_files(uint32_t count)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= count + SPARE_FILES)
        return;
    limit.rlim_cur = limit.rlim_max < count + SPARE_FILES ? limit.rlim_max : count + SPARE_FILES;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

struct load *load_new(const struct load_options *options)
{
    const uint32_t count = options->connections;
    const uint32_t depth = options->depth;
    CHECK(count > 0 && count <= LOAD_CONNECTIONS_MAX && depth > 0 && depth <= LOAD_DEPTH_MAX &&
          options->numbers > 0);
    struct load *load = mem_zalloc(1, sizeof *load);
    load->options = *options;
    load->missing = count;
    allow_files(count);
    load->poller = platform_poller_new(count, options->rate > 0);
    load->connections = mem_zalloc(count, sizeof *load->connections);
    load->unsent = mem_zalloc(count, sizeof *load->unsent);
    for (uint32_t i = 0; i < count; i++) {
        struct load_connection *connection = &load->connections[i];
        connection->stream.fd = -1;
        connection->due_ns = mem_zalloc(depth, sizeof *connection->due_ns);
        connection->free_id = mem_zalloc(depth, sizeof *connection->free_id);
        for (; connection->free_count < depth; connection->free_count++)
            connection->free_id[connection->free_count] = (uint16_t)(depth - 1 - connection->free_count);
    }
    load_source_begin(&load->source, options->numbers, options->zipf);
    return load;
}

void load_add_request(struct load *load, bool has_options, const struct load_part *parts, size_t parts_count)
{
    CHECK(load->requests_count < LOAD_REQUESTS_MAX);
    load_request_set(&load->requests[load->requests_count++], has_options, parts, parts_count);
}

void load_free(struct load *load)
{
    for (uint32_t i = 0; i < load->options.connections; i++) {
        struct load_connection *connection = &load->connections[i];
        stream_close(&connection->stream);
        buffer_close(&connection->in);
        buffer_close(&connection->out);
        mem_free(connection->due_ns);
        mem_free(connection->free_id);
    }
    for (size_t i = 0; i < load->requests_count; i++)
        load_request_close(&load->requests[i]);
    platform_poller_free(load->poller);
    mem_free(load->connections);
    mem_free(load->unsent);
    mem_free(load);
}
