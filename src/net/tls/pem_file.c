/* net/tls/pem_file.c - see net/tls/pem_file.h. */
#include "net/tls/pem_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/platform.h"

enum { WRITER_WAIT_MS = 2000 };

/* If no writer has come in time, a read of the result finds the end at once. */
static int reopen_pipe(const char *path)
{
    struct pollfd pipe = {.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), .events = POLLIN};
    if (pipe.fd < 0)
        return -1;
    (void)poll(&pipe, 1, WRITER_WAIT_MS);
    (void)fcntl(pipe.fd, F_SETFL, 0);
    return pipe.fd;
}

/* Returns an errno, or 0. It avoids stdio, because exit may wait for the lock of a FILE that is being read. */
static int read_all(int fd, struct buffer *text)
{
    uint8_t *bytes = buffer_reserve(text, PEM_FILE_BYTES_MAX + 1);
    while (text->size <= PEM_FILE_BYTES_MAX) {
        const ssize_t got = read(fd, bytes + text->size, PEM_FILE_BYTES_MAX + 1 - text->size);
        if (got == 0)
            return 0;
        if (got > 0)
            text->size += (size_t)got;
        else if (errno != EINTR)
            return errno;
    }
    return EFBIG;
}

static void wipe(struct buffer *text)
{
    if (text->size > 0)
        platform_wipe(text->data, text->size);
    buffer_close(text);
}

void pem_file_read(struct pem_file *file)
{
    struct stat status;
    struct buffer text = {0};
    const bool exists = stat(file->path, &status) == 0;
    const bool is_used_pipe = exists && S_ISFIFO(status.st_mode) && file->text.size > 0;
    const int fd = is_used_pipe ? reopen_pipe(file->path) : open(file->path, O_RDONLY | O_CLOEXEC);
    file->error = fd >= 0 ? read_all(fd, &text) : errno;
    file->is_exposed = exists && (status.st_mode & S_IROTH) != 0;
    file->is_drained = is_used_pipe && file->error == 0 && text.size == 0;
    if (fd >= 0)
        (void)close(fd);
    if (!file->is_drained) {
        wipe(&file->text);
        buffer_append(&file->text, text.data, text.size);
    }
    wipe(&text);
}

void pem_file_close(struct pem_file *file)
{
    wipe(&file->text);
}
