/* node/crash.c - see node/crash.h. */
#include "node/crash.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"

enum { FAULTS = 5, HANDLER_STACK_BYTES = 64 * 1024 };
static const int faults[FAULTS] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT};

/* Only the binary that wrote a note uses it, so the layout may change. */
struct note {
    uint64_t binary;
    struct machine_crash crash;
};

static char path[PATH_MAX]; /* empty without crash_watch */
static uint64_t binary;
static struct sigaction previous[FAULTS];

/* The note is not synced: losing it only costs one more crash. */
static void on_fault(int number, siginfo_t *info, void *context)
{
    static const char advice[] = "tidelock: this node crashed while applying an entry; start it again, and it "
                                 "parks before that entry; then see tidelock status\n";
    const bool was_sent = info->si_code <= 0;
    struct note note = {.binary = binary};
    (void)context;
    if ((!was_sent || info->si_pid == getpid()) && machine_describe_crash(&note.crash)) {
        const int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (file >= 0 && write(file, &note, sizeof note) == sizeof note)
            (void)!write(STDERR_FILENO, advice, sizeof advice - 1);
    }
    for (size_t i = 0; i < FAULTS; i++)
        sigaction(faults[i], &previous[i], NULL);
    if (was_sent || number == SIGBUS) /* other faults recur on return, with their address for the core dump */
        raise(number);
}

void crash_watch(const char *directory)
{
    const struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    const char *program = platform_program();
    struct stat file;
    if (program != NULL && stat(program, &file) == 0)
        binary = hash64_of_two((uint64_t)file.st_size, (uint64_t)file.st_mtime);
    snprintf(path, sizeof path, "%s/crashed-at", directory);
    for (size_t i = 0; i < FAULTS; i++)
        CHECK(sigaction(faults[i], &action, &previous[i]) == 0);
}

void *crash_run_thread(void *(*run)(void *argument), void *argument)
{
    if (path[0] == 0)
        return run(argument);
    const stack_t stack = {.ss_sp = mem_pages(HANDLER_STACK_BYTES), .ss_size = HANDLER_STACK_BYTES};
    stack_t before;
    sigset_t taken;
    CHECK(sigaltstack(&stack, &before) == 0);
    sigemptyset(&taken);
    for (size_t i = 0; i < FAULTS; i++)
        sigaddset(&taken, faults[i]);
    pthread_sigmask(SIG_UNBLOCK, &taken, NULL);
    void *result = run(argument);
    CHECK(sigaltstack(&before, NULL) == 0);
    mem_pages_free(stack.ss_sp, HANDLER_STACK_BYTES);
    return result;
}

struct machine_crash crash_read(void)
{
    struct note note;
    const int file = path[0] != 0 ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0)
        return (struct machine_crash){0};
    const bool is_ours = read(file, &note, sizeof note) == sizeof note && note.binary == binary;
    close(file);
    return is_ours ? note.crash : (struct machine_crash){0};
}
