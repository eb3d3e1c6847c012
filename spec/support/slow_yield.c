/* spec/support/slow_yield.c - preloaded into a node, it makes each sched_yield take 20 ms, as beside programs that keep all
 * cores busy. It adds a byte to the file YIELDS for each. See spec/live/yield_spec.lua. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

int sched_yield(void)
{
    const int fd = open(getenv("YIELDS"), O_WRONLY | O_APPEND | O_CLOEXEC);
    if (write(fd, "y", 1) != 1)
        abort();
    close(fd);
    return usleep(20000);
}
