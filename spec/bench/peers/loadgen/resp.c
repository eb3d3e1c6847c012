/* spec/bench/peers/loadgen/resp.c - Redis: RESP arrays; answers come in the order of the requests. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "loadgen.h"

enum { PARTS_MAX = 32 };

/* A request is the same each time but for the key and the value. */
static struct part {
    struct buffer fixed;
    const struct slice *then; /* a key or the value; NULL: the request ends */
} parts[PARTS_MAX];
static size_t parts_count = 1;

static void head(struct buffer *out, char type, size_t number)
{
    char text[32];
    buffer_append(out, text, (size_t)snprintf(text, sizeof text, "%c%zu\r\n", type, number));
}

static void prepare(void)
{
    char *text = strdup(options.action);
    size_t words = 1;
    for (const char *at = text; *at != 0; at++)
        words += *at == ' ';
    head(&parts[0].fixed, '*', words);
    for (char *word = strtok(text, " "); word != NULL && parts_count < PARTS_MAX; word = strtok(NULL, " ")) {
        struct part *part = &parts[parts_count - 1];
        bool is_other = strcmp(word, "{o}") == 0;
        bool is_key = is_other || strcmp(word, "{k}") == 0;
        bool is_value = strcmp(word, "{v}") == 0;
        options.pairs = options.pairs || is_other;
        head(&part->fixed, '$', is_key ? options.key_bytes : is_value ? options.value_bytes : strlen(word));
        if (is_key || is_value) {
            part->then = is_other ? &request_other : is_key ? &request_key : &request_value;
            part = &parts[parts_count++];
        } else {
            buffer_append_text(&part->fixed, word);
        }
        buffer_append(&part->fixed, "\r\n", 2);
    }
    free(text);
}

static void request(struct connection *connection)
{
    for (size_t i = 0; i < parts_count; i++) {
        buffer_append(&connection->out, parts[i].fixed.data, parts[i].fixed.size);
        if (parts[i].then != NULL)
            buffer_append(&connection->out, parts[i].then->data, parts[i].then->size);
    }
}

/* The size of the value at the front, 0 if it is not whole. */
static size_t value_size(struct slice in, bool *refused)
{
    const uint8_t *end = in.size > 0 ? memchr(in.data, '\n', in.size) : NULL;
    if (end == NULL)
        return 0;
    size_t size = (size_t)(end - in.data) + 1;
    if (in.data[0] == '-') {
        if (!options.probing && counts.refused < 3)
            fprintf(stderr, "%.*s", (int)size, (const char *)in.data);
        *refused = true;
    }
    long number = strtol((const char *)in.data + 1, NULL, 10);
    if (in.data[0] == '$' && number >= 0)
        size += (size_t)number + 2;
    if (in.data[0] == '*')
        for (; number > 0 && size < in.size; number--) {
            size_t element = value_size(slice_make(in.data + size, in.size - size), refused);
            if (element == 0)
                return 0;
            size += element;
        }
    return size <= in.size && !(in.data[0] == '*' && number > 0) ? size : 0;
}

static size_t answers(struct connection *connection, struct slice in)
{
    size_t used = 0;
    while (used < in.size) {
        bool refused = false;
        size_t size = value_size(slice_make(in.data + used, in.size - used), &refused);
        if (size == 0)
            break;
        used += size;
        connection_answered(connection, connection->oldest_id++, !refused);
    }
    return used;
}

const struct protocol protocol_resp = {
    .name = "resp", .action = "SET {k} {v}", .prepare = prepare, .request = request, .answers = answers};
