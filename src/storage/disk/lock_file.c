/* storage/disk/lock_file.c - see storage/disk/lock_file.h. */
#include "storage/disk/lock_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/platform.h"
#include "base/trace.h"

enum { STEP_MS = 2, TELL_MS = 1000 };

static void name_process(long pid, char holder[LOCK_HOLDER_BYTES])
{
    char host[64] = "this host";
    (void)gethostname(host, sizeof host - 1);
    snprintf(holder, LOCK_HOLDER_BYTES, "pid %ld on %s", pid, host);
}

void lock_file_own_name(char holder[LOCK_HOLDER_BYTES])
{
    name_process((long)getpid(), holder);
}

void lock_file_holder(int fd, char holder[LOCK_HOLDER_BYTES])
{
    const ssize_t size = pread(fd, holder, LOCK_HOLDER_BYTES - 1, 0);
    holder[size > 0 ? size : 0] = 0;
}

static bool names_an_ending_process(const char *holder)
{
    char here[LOCK_HOLDER_BYTES];
    const char *number = strchr(holder, ' ');
    const long pid = number != NULL ? strtol(number, NULL, 10) : 0;
    name_process(pid, here);
    return strcmp(holder, here) == 0 && platform_is_ending((pid_t)pid);
}

bool lock_file_take(int fd)
{
    char holder[LOCK_HOLDER_BYTES];
    for (int ending_ms = 0, running_ms = 0;; (void)usleep(STEP_MS * 1000)) {
        lock_file_holder(fd, holder);
        if (ending_ms < LOCK_ENDING_WAIT_MS && names_an_ending_process(holder)) {
            ending_ms += STEP_MS;
            if (ending_ms == TELL_MS)
                LOG(LOG_INFO, "node", "%s is exiting, and still holds the data directory: waiting for it", holder);
            continue;
        }
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return true;
        if (errno != EWOULDBLOCK || running_ms >= LOCK_WAIT_MS)
            return false;
        running_ms += STEP_MS;
    }
}
