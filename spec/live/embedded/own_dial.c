/* A node of examples/kv.lua that dials its peers itself, for spec/live/silent_links_spec.lua. It runs until it is killed.
 *
 *     own_dial ID DIRECTORY CLUSTER LISTEN ADVERTISE
 */
#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <tidelock.h>
#include <unistd.h>

static int dial(void *context, uint64_t id, const char *address)
{
    (void)context;
    (void)id;
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)strtoul(strchr(address, ':') + 1, NULL, 10)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    if (connect(fd, (const struct sockaddr *)&to, sizeof to) == 0 || errno == EINPROGRESS)
        return fd;
    const int error = errno;
    close(fd);
    return -error;
}

int main(int argc, char **argv)
{
    if (argc != 6)
        return 2;
    const struct tidelock_options options = {.size = sizeof options,
                                             .id = strtoul(argv[1], NULL, 10),
                                             .data = argv[2],
                                             .cluster = argv[3],
                                             .listen = argv[4],
                                             .advertise = argv[5],
                                             .service = "examples/kv.lua",
                                             .log = tidelock_log_stderr,
                                             .dial = dial,
                                             .settings = (const char *[]){"trust-local", NULL}};
    struct tidelock *node = tidelock_open(&options, NULL);
    while (node != NULL && tidelock_poll(node, -1) >= 0)
        continue;
    return 1;
}
