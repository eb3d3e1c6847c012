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

#include "base/trace.h"

enum { STEP_MS = 2, TELL_MS = 1000 };
/* The fields of /proc/PID/stat, numbered as in proc(5), and the kernel's flags of a process. */
enum { FIELD_STATE = 3, FIELD_FLAGS = 9, FIELD_THREADS = 20, FIELD_SIGNALS = 31 };
enum { PROCESS_EXITING = 0x4, PROCESS_SIGNALED = 0x400 };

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

/* `state` is the field FIELD_STATE of a line of /proc/PID/stat. */
static unsigned long long field_of(const char *state, int number)
{
    const char *at = state;
    for (int i = FIELD_STATE; i < number && at != NULL; i++)
        at = strchr(at + 1, ' ');
    return at != NULL ? strtoull(at, NULL, 10) : 0;
}

/* True if the process was killed or exits, and still has a thread that may hold files. */
static bool is_ending(long pid)
{
    char text[1024];
    snprintf(text, sizeof text, "/proc/%ld/stat", pid);
    const int fd = open(text, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t size = read(fd, text, sizeof text - 1);
    close(fd);
    text[size > 0 ? size : 0] = 0;
    const char *name_end = strrchr(text, ')'); /* the name before it may hold any byte */
    if (name_end == NULL || name_end[1] == 0)
        return false;
    const char *state = name_end + 2;
    if (*state == 'Z')
        return field_of(state, FIELD_THREADS) > 1;
    return (field_of(state, FIELD_FLAGS) & (PROCESS_EXITING | PROCESS_SIGNALED)) != 0 ||
           (field_of(state, FIELD_SIGNALS) & 1U << (SIGKILL - 1)) != 0;
}

static bool names_an_ending_process(const char *holder)
{
    char here[LOCK_HOLDER_BYTES];
    const char *number = strchr(holder, ' ');
    const long pid = number != NULL ? strtol(number, NULL, 10) : 0;
    name_process(pid, here);
    return strcmp(holder, here) == 0 && is_ending(pid);
}

bool lock_file_take(int fd)
{
    char holder[LOCK_HOLDER_BYTES];
    for (int ending_ms = 0, running_ms = 0;; (void)usleep(STEP_MS * 1000)) {
        lock_file_holder(fd, holder);
        if (ending_ms < LOCK_ENDING_WAIT_MS && names_an_ending_process(holder)) {
            ending_ms += STEP_MS;
            if (ending_ms == TELL_MS)
                LOG(LOG_INFO, "node", "%s is ending, and still has the data directory: this process waits", holder);
            continue;
        }
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return true;
        if (errno != EWOULDBLOCK || running_ms >= LOCK_WAIT_MS)
            return false;
        running_ms += STEP_MS;
    }
}
