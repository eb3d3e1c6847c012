/* base/platform_posix.c - the fallbacks of base/platform.h. */
#include "base/platform.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

extern char **environ;

const int platform_direct_flag = 0;
const char platform_descriptors[] = "/dev/fd";
const clockid_t platform_boot_clock = CLOCK_MONOTONIC;
const int platform_no_address_error = EAI_NONAME;

static int unsupported(void)
{
    errno = ENOSYS;
    return -1;
}

/* What POSIX does not offer. The callers work without it. */
/* clang-format off */
int platform_open_unnamed(int directory, mode_t mode) { return unsupported(); }
int platform_allocate(int fd, uint64_t bytes) { return unsupported(); }
int platform_exchange(int directory, const char *one, const char *other) { return unsupported(); }
bool platform_is_only_opener(int fd) { return false; }
bool platform_copies_on_write(int fd) { return false; }
bool platform_has_attributes(const char *path) { return false; }
bool platform_is_cached(int fd, uint64_t offset, size_t size) { return true; }
int platform_aio_open(int depth, struct platform_aio **aio, int *ended) { return ENOSYS; }
int platform_aio_write(struct platform_aio *aio, int ended, int fd, struct slice bytes, uint64_t offset, void *tag) { return ENOSYS; }
void *platform_aio_wait(struct platform_aio *aio, long *result) { abort(); }
void platform_aio_close(struct platform_aio *aio, int ended) {}
int platform_timer_open(void) { return unsupported(); }
int platform_timer_set(int timer, uint32_t us) { return unsupported(); }
int platform_unacknowledged(int fd) { return unsupported(); }
void platform_tcp_acknowledge(int fd, struct platform_tcp_times *times) {}
bool platform_tcp_is_unanswered(int fd, uint32_t ms, uint32_t *round_trip_ms) { return false; }
void platform_tune_tcp(int fd, enum platform_tcp_option option, int value) {}
void platform_prefer_huge_pages(void *pages, size_t size, bool prefers) {}
void platform_tune_malloc(enum platform_malloc_option option, int value) {}
void platform_trim_malloc(void) {}
uintptr_t platform_heap_end(void) { return 0; }
uint64_t platform_resident_bytes(void) { return 0; }
uint64_t platform_group_memory_bytes(const char *root) { return UINT64_MAX; }
int platform_end_with_parent(int signal) { return 0; }
void platform_limit_child(pid_t child, int resource, uint64_t value) {}
bool platform_is_ending(pid_t pid) { return false; }
void platform_nice_own_thread(int nice) {}
void platform_name_thread(pthread_t thread, const char *name) {}
/* clang-format on */

int platform_open_temporary(void)
{
    FILE *file = tmpfile();
    if (file == NULL)
        return -1;
    const int fd = dup(fileno(file));
    (void)fclose(file);
    return fd;
}

int platform_flush_range(int fd, uint64_t offset, uint64_t size)
{
    return fsync(fd);
}

int platform_sync_file_system(int fd)
{
    sync();
    return 0;
}

void platform_close_from(int first)
{
    for (int fd = getdtablesize() - 1; fd >= first; fd--)
        close(fd);
}

static int set_flags(int fd, bool blocking)
{
    CHECK(fd < 0 || (fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 && (blocking || fcntl(fd, F_SETFL, O_NONBLOCK) == 0)));
    return fd;
}

static int set_flags_of_pair(int result, const int ends[2])
{
    for (int i = 0; i < 2 && result == 0; i++)
        set_flags(ends[i], true);
    return result;
}

/* clang-format off */
int platform_pipe(int ends[2]) { return set_flags_of_pair(pipe(ends), ends); }
int platform_socket_pair(int ends[2]) { return set_flags_of_pair(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), ends); }
int platform_socket(int family, int type, bool blocking) { return set_flags(socket(family, type, 0), blocking); }
int platform_accept(int listener) { return set_flags(accept(listener, NULL, NULL), false); }
/* clang-format on */

bool platform_peer_has_closed(int fd)
{
    char byte = 0;
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0 && recv(fd, &byte, 1, MSG_PEEK) <= 0;
}

struct platform_poller {
    uint32_t count;
    uint32_t next; /* the search for events resumes here, so that no slot starves */
    struct pollfd slots[];
};

struct platform_poller *platform_poller_new(uint32_t slots, bool precise)
{
    struct platform_poller *poller = calloc(1, sizeof *poller + slots * sizeof *poller->slots);
    CHECK(poller != NULL);
    while (poller->count < slots)
        poller->slots[poller->count++].fd = -1;
    return poller;
}

void platform_poller_set(struct platform_poller *poller, uint32_t slot, int fd, bool writes)
{
    poller->slots[slot] = (struct pollfd){.fd = fd, .events = writes ? POLLIN | POLLOUT : POLLIN};
}

int platform_poller_wait(struct platform_poller *poller, uint64_t ns, struct platform_event *events)
{
    int count = 0;
    if (poll(poller->slots, poller->count, (int)(ns / 1000000) + 1) < 0)
        return -1;
    for (uint32_t i = 0; i < poller->count && count < PLATFORM_EVENTS_MAX; i++) {
        const int found = poller->slots[poller->next].revents;
        if (found != 0)
            events[count++] =
                (struct platform_event){poller->next, (found & ~POLLOUT) != 0, (found & POLLOUT) != 0};
        poller->next = (poller->next + 1) % poller->count;
    }
    return count;
}

void platform_poller_free(struct platform_poller *poller)
{
    free(poller);
}

void platform_release_pages(void *pages, size_t size)
{
    CHECK(mmap(pages, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == pages);
}

void *platform_memmem(const void *bytes, size_t size, const void *wanted, size_t wanted_size)
{
    for (size_t at = 0; at + wanted_size <= size; at++)
        if (wanted_size == 0 || memcmp((const char *)bytes + at, wanted, wanted_size) == 0)
            return (char *)bytes + at;
    return NULL;
}

static char program[PATH_MAX];

/* Repeats the search by which a shell has found the program. */
void platform_find_program(const char *name)
{
    char path[PATH_MAX];
    const char *rest = strchr(name, '/') == NULL ? getenv("PATH") : NULL;
    while (rest != NULL) {
        const int size = (int)strcspn(rest, ":");
        snprintf(path, sizeof path, "%.*s%s%s", size, rest, size > 0 ? "/" : "", name);
        if (access(path, X_OK) == 0)
            break;
        rest = rest[size] == ':' ? rest + size + 1 : NULL;
    }
    if (realpath(rest != NULL ? path : name, program) == NULL)
        program[0] = 0;
}

const char *platform_program(void)
{
    return program;
}

void platform_program_path(char *path, size_t size)
{
    snprintf(path, size, "%s", program);
}

void platform_exec(char **words, char **variables)
{
    environ = variables;
    execvp(words[0], words);
}

bool platform_bind_luajit(const void *of_lua, const void *of_luajit)
{
    (void)of_lua;
    (void)of_luajit;
    return true;
}

int platform_cores(void)
{
    const long cores = sysconf(_SC_NPROCESSORS_ONLN);
    return cores > 0 ? (int)cores : 1;
}

int platform_run_when_idle(void)
{
    return setpriority(PRIO_PROCESS, 0, 19);
}

struct platform_semaphore {
    pthread_mutex_t mutex;
    pthread_cond_t posted;
    uint64_t count;
};

struct platform_semaphore *platform_semaphore_new(void)
{
    struct platform_semaphore *semaphore = calloc(1, sizeof *semaphore);
    CHECK(semaphore != NULL && pthread_mutex_init(&semaphore->mutex, NULL) == 0 &&
          pthread_cond_init(&semaphore->posted, NULL) == 0);
    return semaphore;
}

void platform_semaphore_post(struct platform_semaphore *semaphore)
{
    pthread_mutex_lock(&semaphore->mutex);
    semaphore->count++;
    pthread_cond_signal(&semaphore->posted);
    pthread_mutex_unlock(&semaphore->mutex);
}

void platform_semaphore_wait(struct platform_semaphore *semaphore)
{
    pthread_mutex_lock(&semaphore->mutex);
    while (semaphore->count == 0)
        pthread_cond_wait(&semaphore->posted, &semaphore->mutex);
    semaphore->count--;
    pthread_mutex_unlock(&semaphore->mutex);
}

void platform_semaphore_free(struct platform_semaphore *semaphore)
{
    CHECK(pthread_cond_destroy(&semaphore->posted) == 0 && pthread_mutex_destroy(&semaphore->mutex) == 0);
    free(semaphore);
}
