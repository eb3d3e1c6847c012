/* node/event_file.c - see node/event_file.h. */
#include "node/event_file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/clock.h"
#include "node/node_private.h"

void event_file_append(void *node, const char *event)
{
    const struct node_options *options = ((const struct node *)node)->options;
    char head[80], newline = '\n';
    snprintf(head, sizeof head, "{\"at\":%" PRIu64 ",\"node\":%" PRIu64 ",", clock_ms(CLOCK_MONOTONIC),
             options->id);
    const struct iovec parts[] = {
        {head, strlen(head)}, {(char *)(uintptr_t)(event + 1), strlen(event + 1)}, {&newline, 1}};
    const int fd = open(options->record, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0640);
    if (fd < 0)
        return;
    (void)!writev(fd, parts, 3);
    close(fd);
}
