/* Exits with an open node, and fails if the node's stop reaches the program's log or disk. See spec/live/hosts_spec.lua. */
#include <openssl/crypto.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "../../examples/embed/memory_disk.h"

static struct memory_disk disk;
static atomic_bool exiting;
static atomic_int open_files;

static void require(bool condition, const char *problem)
{
    if (condition)
        return;
    (void)fputs(problem, stderr);
    _exit(1);
}

/* A running node may log and close files at any time, so these look for what only a stop does. */
static void on_log(void *context, int level, const char *line)
{
    (void)context;
    require(!exiting || (level != TIDELOCK_LOG_ERROR && strstr(line, "has ended") == NULL), line);
}

static int on_open(void *context, const char *name, bool create, void **file)
{
    const int error = memory_open(context, name, create, file);
    open_files += error == 0;
    return error;
}

static void on_close(void *context, void *file)
{
    require(--open_files > 0 || !exiting, "the exit has called the disk");
    memory_close(context, file);
}

static void on_answer(void *context, const struct tidelock_answer *answer)
{
    (void)context;
    require(answer->code == NULL, answer->message);
    exiting = true;
}

int main(int count, char **words)
{
    struct tidelock_options options = {.size = sizeof options, .data = "data", .service = "n.lua", .log = on_log};
    const struct tidelock_request_options how = {.size = sizeof how, .timeout_ms = 60000};
    struct tidelock_error error;
    OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, NULL);
    if (strcmp(words[count - 1], "disk") == 0) {
        memory_disk_init(&disk);
        disk.table.open = on_open;
        disk.table.close = on_close;
        options.disk = &disk.table;
        options.log = NULL;
    }
    struct tidelock *node = tidelock_open(&options, &error);
    require(node != NULL, error.message);
    require(tidelock_call(node, "n.add", NULL, &how, on_answer, NULL) != 0, "the call was refused");
    while (!exiting)
        tidelock_poll(node, -1);
}
