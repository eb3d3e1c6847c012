/* cli/exit_signal.c - see cli/exit_signal.h. */
#include "cli/exit_signal.h"

#include <signal.h>
#include <stddef.h>
#include <unistd.h>

static volatile sig_atomic_t code;

static void on_signal(int number)
{
    _exit(code == EXIT_SIGNAL_AS_SHELL ? 128 + number : code);
}

void exit_signal_install(int exit_code)
{
    const struct sigaction action = {.sa_handler = on_signal};
    code = exit_code;
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
}

void exit_signal_install_for_node(int exit_code)
{
    sigset_t hangup;
    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &hangup, NULL);
    exit_signal_install(exit_code);
}
