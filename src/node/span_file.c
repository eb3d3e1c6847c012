/* node/span_file.c - see node/span_file.h. */
#include "node/span_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/memory.h"
#include "node/thread.h"

enum {
    LINE_SPANS = 100, /* Keeps a line far below the 1 MiB that the collector reads. */
    GATHER_MS = 20    /* The thread pauses after each batch, so that a busy loop rarely has to wake it. */
};

struct span_file {
    const char *path;
    uint64_t node;
    pthread_t thread;
    _Atomic uint64_t dropped;
    uint64_t second, second_count; /* The loop's: the current second, and its spans so far. */
    bool torn;                     /* The thread's: the last write ended within a line. */
    pthread_mutex_t lock;          /* Guards the fields below, and is never held while the file is accessed. */
    pthread_cond_t changed;
    struct buffer waiting; /* An array of struct span. */
    bool closing;
};

/* Refuses links, pipes and devices: rotation must not rename them, and a write to them could block for ever. */
static int open_regular(const char *path, struct stat *facts)
{
    const int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW | O_NOCTTY, 0640);
    if (fd < 0 || (fstat(fd, facts) == 0 && S_ISREG(facts->st_mode)))
        return fd;
    close(fd);
    errno = ENXIO;
    return -1;
}

/* Opens the file for each line, because another node or an operator may have renamed or removed it. */
static bool append_line(struct span_file *file, struct slice line)
{
    struct stat facts;
    char older[4096 + sizeof ".1"];
    if (lstat(file->path, &facts) == 0 && facts.st_size >= SPAN_FILE_BYTES) {
        snprintf(older, sizeof older, "%s.1", file->path);
        if (rename(file->path, older) != 0 && errno != ENOENT)
            return false;
    }
    const int fd = open_regular(file->path, &facts);
    if (fd < 0)
        return false;
    if (file->torn && (facts.st_size == 0 || write(fd, "\n", 1) == 1))
        file->torn = false;
    const ssize_t written = file->torn ? 0 : write(fd, line.data, line.size);
    file->torn |= written > 0 && (size_t)written < line.size;
    close(fd);
    return written == (ssize_t)line.size;
}

static void *run(void *argument)
{
    struct span_file *file = argument;
    for (bool closing = false; !closing;) {
        pthread_mutex_lock(&file->lock);
        while (file->waiting.size == 0 && !file->closing)
            pthread_cond_wait(&file->changed, &file->lock);
        struct buffer batch = file->waiting, line = {0};
        file->waiting = (struct buffer){0};
        closing = file->closing;
        pthread_mutex_unlock(&file->lock);
        const struct span *spans = (const void *)batch.data;
        for (size_t at = 0, total = batch.size / sizeof *spans; at < total; at += LINE_SPANS) {
            const size_t count = total - at < LINE_SPANS ? total - at : LINE_SPANS;
            buffer_clear(&line);
            span_write_line(&line, file->node, spans + at, count);
            if (!append_line(file, buffer_slice(&line)))
                file->dropped += count;
        }
        buffer_close(&line);
        buffer_close(&batch);
        if (!closing)
            (void)poll(NULL, 0, GATHER_MS);
    }
    return NULL;
}

static void count_dropped(void *file, size_t count)
{
    ((struct span_file *)file)->dropped += count;
}

static void add(void *context, const struct span *span)
{
    struct span_file *file = context;
    if (span->end_us / 1000000 != file->second) {
        file->second = span->end_us / 1000000;
        file->second_count = 0;
    }
    pthread_mutex_lock(&file->lock);
    if (++file->second_count > SPAN_FILE_PER_SECOND || file->waiting.size == SPAN_FILE_WAITING_MAX * sizeof *span) {
        file->dropped++;
    } else {
        buffer_append(&file->waiting, span, sizeof *span);
        pthread_cond_signal(&file->changed);
    }
    pthread_mutex_unlock(&file->lock);
}

static uint64_t now_us(void)
{
    return clock_us(CLOCK_REALTIME);
}

struct span_file *span_file_open(const char *path, uint64_t node, const char **why)
{
    struct stat facts;
    const int fd = open_regular(path, &facts);
    if (fd < 0) {
        *why = errno == ENXIO || errno == ELOOP ? "Not a regular file" : strerror(errno);
        return NULL;
    }
    close(fd);
    if (!thread_reserve(1)) {
        *why = thread_shortage;
        return NULL;
    }
    struct span_file *file = mem_zalloc(1, sizeof *file);
    file->path = path;
    file->node = node;
    pthread_mutex_init(&file->lock, NULL);
    pthread_cond_init(&file->changed, NULL);
    file->thread = thread_start("tidelock-trace", run, file);
    return file;
}

void span_file_close(struct span_file *file)
{
    if (file == NULL)
        return;
    pthread_mutex_lock(&file->lock);
    file->closing = true;
    pthread_cond_signal(&file->changed);
    pthread_mutex_unlock(&file->lock);
    pthread_join(file->thread, NULL);
    pthread_cond_destroy(&file->changed);
    pthread_mutex_destroy(&file->lock);
    mem_free(file);
}

struct span_sink span_file_sink(struct span_file *file, uint64_t seed)
{
    return (struct span_sink){file, file != NULL ? add : NULL, count_dropped, now_us, seed};
}

uint64_t span_file_dropped(const struct span_file *file)
{
    return file != NULL ? file->dropped : 0;
}
