/* base/platform.c - the parts of base/platform.h that are the same in both layers, except on macOS. */
#include "base/platform.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>
#ifdef __APPLE__
#include <mach/mach.h>
#endif

#include "base/check.h"

/* The compiler cannot know what a volatile pointer calls, so it keeps the call. */
void platform_wipe(void *bytes, size_t size)
{
    void *(*volatile set)(void *, int, size_t) = memset;
    set(bytes, 0, size);
}

#ifdef __APPLE__
/* Only a file system that lacks F_FULLFSYNC gets fsync. After an I/O error, a second attempt could falsely succeed. */
int platform_sync(int fd)
{
    if (fcntl(fd, F_FULLFSYNC) != -1)
        return 0;
    return errno == ENOTSUP || errno == EINVAL || errno == ENOTTY ? fsync(fd) : -1;
}

/* clang-format off */
int platform_complete_write(int fd) { return platform_sync(fd); }
void platform_drop_cache(int fd) { (void)fd; }
void platform_condition_init(pthread_cond_t *condition) { CHECK_EQ(pthread_cond_init(condition, NULL), 0); }
/* clang-format on */

void platform_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, int timeout_ms)
{
    const struct timespec wait = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    (void)pthread_cond_timedwait_relative_np(condition, mutex, &wait);
}

uint64_t platform_thread_cpu_ms(pthread_t thread)
{
    struct thread_extended_info info = {0};
    mach_msg_type_number_t count = THREAD_EXTENDED_INFO_COUNT;
    (void)thread_info(pthread_mach_thread_np(thread), THREAD_EXTENDED_INFO, (thread_info_t)&info, &count);
    return (info.pth_user_time + info.pth_system_time) / 1000000;
}
#else
/* clang-format off */
int platform_sync(int fd) { return fsync(fd); }
int platform_complete_write(int fd) { (void)fd; return 0; }
void platform_drop_cache(int fd) { (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); }
/* clang-format on */

void platform_condition_init(pthread_cond_t *condition)
{
    pthread_condattr_t monotonic;
    CHECK(pthread_condattr_init(&monotonic) == 0 && pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC) == 0 &&
          pthread_cond_init(condition, &monotonic) == 0);
    pthread_condattr_destroy(&monotonic);
}

void platform_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, int timeout_ms)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    const int64_t ns = now.tv_nsec + (int64_t)timeout_ms * 1000000;
    (void)pthread_cond_timedwait(condition, mutex,
                                 &(struct timespec){now.tv_sec + ns / 1000000000, ns % 1000000000});
}

uint64_t platform_thread_cpu_ms(pthread_t thread)
{
    struct timespec cpu = {0};
    clockid_t clock;
    if (pthread_getcpuclockid(thread, &clock) == 0)
        (void)clock_gettime(clock, &cpu);
    return (uint64_t)cpu.tv_sec * 1000 + (uint64_t)cpu.tv_nsec / 1000000;
}
#endif
