/* spec/support/sleeping_machine.c - preloaded into a node, it lets the thread tidelock-lua sleep on while the file SLEEPS
 * exists. So the node stores entries, and does not apply them. See first_token_spec.lua and long_command_spec.lua
 * in spec/live. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The thread sleeps on a semaphore (node/worker.c). */
int sem_wait(sem_t *bell)
{
    int (*const real)(sem_t *) = (int (*)(sem_t *))dlsym(RTLD_NEXT, "sem_wait");
    const int result = real(bell);
    char thread[16] = "";
    if (result == 0 && prctl(PR_GET_NAME, thread) == 0 && strcmp(thread, "tidelock-lua") == 0)
        while (access(getenv("SLEEPS"), F_OK) == 0)
            usleep(5000);
    return result;
}
