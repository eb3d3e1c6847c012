/* spec/support/sleeping_machine.c - preloaded into a node, it lets the thread tidelock-lua sleep on while the file SLEEPS
 * exists. So the node stores entries, and does not apply them. See first_token_spec.lua and long_command_spec.lua
 * in spec/live. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The thread sleeps in a read of its eventfd (node/worker.c). */
ssize_t read(int fd, void *data, size_t size)
{
    const ssize_t got = syscall(SYS_read, fd, data, size);
    char thread[16] = "";
    if (got > 0 && prctl(PR_GET_NAME, thread) == 0 && strcmp(thread, "tidelock-lua") == 0)
        while (access(getenv("SLEEPS"), F_OK) == 0)
            usleep(5000);
    return got;
}
