/* spec/bench/peers/loadgen/rpc.c - tidelock: MessagePack-RPC.
 *
 * Request: [0, id, command, [key, value]], without a value of 0 bytes. Answer: [1, id, error, result].
 * Depends on libcore's wire floor. */
#include <stdio.h>

#include "loadgen.h"
#include "wire/pack.h"

/* Reads an answer's id, and whether it is a result. */
static bool read_answer(struct slice answer, uint64_t *id)
{
    struct pack_reader reader = pack_reader_make(answer);
    struct pack_item error;
    uint32_t count = 0;
    uint64_t type = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count < 4 || pack_read_u64(&reader, &type) != STATUS_OK ||
        type != 1 || pack_read_u64(&reader, id) != STATUS_OK || pack_read(&reader, &error) != STATUS_OK)
        die("an answer that is none");
    if (error.type != PACK_NIL && options.event == NULL && !options.probing && counts.refused < 3)
        fprintf(stderr, "refused: an error of MessagePack type %d\n", (int)error.type);
    return error.type == PACK_NIL;
}

/* A node of a cluster with a key serves clients that show a token. */
static void hello(struct connection *connection)
{
    char token[256] = "";
    if (options.token == NULL)
        return;
    FILE *file = fopen(options.token, "r");
    if (file == NULL || fscanf(file, "%255s", token) != 1)
        die("-u: there is no token in this file");
    (void)fclose(file);
    pack_array(&connection->out, 4);
    pack_u64(&connection->out, 0);
    pack_u64(&connection->out, 0);
    pack_text(&connection->out, slice_text("tidelock.auth"));
    pack_array(&connection->out, 1);
    pack_text(&connection->out, slice_text(token));
    connection_exchange(connection);
    uint64_t id = 0;
    if (!read_answer(buffer_slice(&connection->in), &id))
        die("the token is refused");
    buffer_clear(&connection->in);
}

static void request(struct connection *connection)
{
    pack_array(&connection->out, 4);
    pack_u64(&connection->out, 0);
    pack_u64(&connection->out, connection->next_id);
    pack_text(&connection->out, slice_text(options.action));
    pack_array(&connection->out, request_value.size > 0 ? 2 : 1);
    pack_text(&connection->out, request_key);
    if (request_value.size > 0)
        pack_text(&connection->out, request_value);
}

static size_t answers(struct connection *connection, struct slice in)
{
    struct pack_reader reader = pack_reader_make(in);
    struct slice answer;
    enum status status;
    while ((status = pack_skip(&reader, PACK_DEPTH_MAX, &answer)) == STATUS_OK) {
        uint64_t id = 0;
        bool ok = read_answer(answer, &id);
        connection_answered(connection, (uint32_t)id, ok);
    }
    if (status != STATUS_INCOMPLETE)
        die("an answer that is not MessagePack");
    return in.size - pack_rest(&reader).size;
}

const struct protocol protocol_rpc = {
    .name = "rpc", .action = "kv.set", .hello = hello, .request = request, .answers = answers};
