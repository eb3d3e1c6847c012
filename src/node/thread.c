/* node/thread.c - see node/thread.h. */
#include "node/thread.h"

#include <signal.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/platform.h"
#include "base/trace.h"
#include "node/crash.h"
#include "script/language/real.h"

struct start {
    void *(*run)(void *argument);
    void *argument;
    struct log_sink log;
    struct memory_plan memory;
};

struct number_mode number_mode_reset(void)
{
    const locale_t c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    CHECK(c_locale != (locale_t)0);
    struct number_mode before = {.locale = uselocale(c_locale)};
    CHECK(fegetenv(&before.floating_point) == 0 && fesetenv(FE_DFL_ENV) == 0);
    return before;
}

void number_mode_restore(const struct number_mode *mode)
{
    freelocale(uselocale(mode->locale));
    CHECK(fesetenv(&mode->floating_point) == 0);
}

static void *run_and_clean_up(void *argument)
{
    const struct start start = *(struct start *)argument;
    mem_free(argument);
    const struct number_mode inherited = number_mode_reset();
    log_redirect(start.log);
    memory_plan_set(start.memory);
    void *result = crash_run_thread(start.run, start.argument);
    real_end_thread();
    number_mode_restore(&inherited);
    return result;
}

pthread_t thread_start(const char *name, void *(*run)(void *argument), void *argument)
{
    pthread_t thread;
    pthread_attr_t attributes;
    sigset_t all;
    sigset_t old;
    struct start *start = mem_alloc(sizeof *start);
    *start = (struct start){run, argument, log_redirection(), memory_plan_get()};
    CHECK_EQ(pthread_attr_init(&attributes), 0);
    CHECK_EQ(pthread_attr_setstacksize(&attributes, memory_stack_bytes()), 0);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* the thread inherits it */
    CHECK_EQ(pthread_create(&thread, &attributes, run_and_clean_up, start), 0);
    (void)pthread_attr_destroy(&attributes);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    platform_name_thread(thread, name);
    return thread;
}

uint64_t thread_clock_us(void)
{
    return clock_us(CLOCK_MONOTONIC);
}
