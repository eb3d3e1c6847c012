/* spec/support/crashing_math.c - with LD_PRELOAD, math.frexp(666001) to math.frexp(666007) crash or hang a node. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int recurse(int depth)
{
    volatile char frame[256] = {0};
    return depth < 0 ? 0 : recurse(depth + 1) + frame[0];
}

double frexp(double x, int *exponent)
{
    static volatile int *volatile nowhere;
    if (x == 666001)
        *nowhere = 1;
    if (x == 666002)
        abort();
    if (x == 666003)
        return recurse(0);
    if (x == 666004 || x == 666005 || x == 666006)
        raise(x == 666004 ? SIGILL : x == 666005 ? SIGFPE : SIGBUS);
    if (x == 666007) {
        fprintf(stderr, "thread %d hangs\n", gettid());
        pause();
    }
    return ((double (*)(double, int *))dlsym(RTLD_NEXT, "frexp"))(x, exponent);
}
