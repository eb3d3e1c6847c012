/* spec/support/stepped_commands.c - preloaded into a node, it holds each math.atan2 of a service while the file HOLD exists.
 * Creating the file STEP lets one call pass. See spec/live/status_spec.lua. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

typedef int binary_function(void *result, const void *y, const void *x, int rounding);
binary_function mpfr_atan2;

int mpfr_atan2(void *result, const void *y, const void *x, int rounding)
{
    binary_function *const real = (binary_function *)dlsym(RTLD_NEXT, "mpfr_atan2");
    while (access(getenv("HOLD"), F_OK) == 0 && unlink(getenv("STEP")) != 0)
        usleep(5000);
    return real(result, y, x, rounding);
}
