/* spec/bench/idle_floor.c - the CPU that the heartbeats of three nodes take, with no other work.
 *
 *   cc -O2 -o build/idle_floor spec/bench/idle_floor.c && build/idle_floor
 *
 * One process sends two others a message every 100 ms, and each answers. Sizes, connections and system calls are those of an idle
 * cluster: one TCP connection on loopback for each way, and epoll. After 10 s each process prints what it took.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    FOLLOWERS = 2,
    LEADER = FOLLOWERS,
    HEARTBEAT_MS = 100,
    SECONDS = 10,
    HEARTBEAT_BYTES = 68,
    ANSWER_BYTES = 61
};

/* A connection that carries messages one way. */
struct way {
    int from;
    int to;
};

static void need(int good, const char *call)
{
    if (good)
        return;
    perror(call);
    exit(1);
}

static struct way open_way(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t size = sizeof address;
    const int on = 1;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct way way = {.from = socket(AF_INET, SOCK_STREAM, 0)};
    need(bind(listener, any, size) == 0 && listen(listener, 1) == 0 && getsockname(listener, any, &size) == 0,
         "listen");
    need(connect(way.from, any, size) == 0 && (way.to = accept(listener, NULL, NULL)) >= 0, "connect");
    need(setsockopt(way.from, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "setsockopt");
    close(listener);
    return way;
}

static long clock_us(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000L + now.tv_nsec / 1000;
}

/* `self`: the number of a follower, or LEADER. */
static void run(int self, const struct way *heartbeats, const struct way *answers)
{
    char bytes[256] = {0};
    struct epoll_event events[FOLLOWERS];
    const int waits = epoll_create1(0);
    for (int i = 0; i < FOLLOWERS; i++) {
        struct epoll_event event = {.events = EPOLLIN,
                                    .data.fd = self == LEADER ? answers[i].to : heartbeats[i].to};
        need((self != LEADER && self != i) || epoll_ctl(waits, EPOLL_CTL_ADD, event.data.fd, &event) == 0,
             "epoll_ctl");
    }
    const long cpu_us = clock_us(CLOCK_PROCESS_CPUTIME_ID);
    const long began = clock_us(CLOCK_MONOTONIC) / 1000;
    for (long now = began, next = began; now < began + SECONDS * 1000; now = clock_us(CLOCK_MONOTONIC) / 1000) {
        if (self == LEADER && now >= next) {
            next = now + HEARTBEAT_MS;
            for (int i = 0; i < FOLLOWERS; i++)
                need(send(heartbeats[i].from, bytes, HEARTBEAT_BYTES, 0) > 0, "send");
        }
        const int count =
            epoll_wait(waits, events, FOLLOWERS, self == LEADER ? (int)(next - now) : 2 * HEARTBEAT_MS);
        for (int i = 0; i < count; i++) {
            need(recv(events[i].data.fd, bytes, sizeof bytes, 0) > 0, "recv");
            need(self == LEADER || send(answers[self].from, bytes, ANSWER_BYTES, 0) > 0, "send");
        }
    }
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    printf("%-8s %.3f %% of a core, %.1f wake-ups a second\n", self == LEADER ? "leader" : "follower",
           (double)(clock_us(CLOCK_PROCESS_CPUTIME_ID) - cpu_us) / SECONDS / 10000,
           (double)usage.ru_nvcsw / SECONDS);
}

int main(void)
{
    const struct way heartbeats[FOLLOWERS] = {open_way(), open_way()};
    const struct way answers[FOLLOWERS] = {open_way(), open_way()};
    int self = 0;
    for (pid_t child = 0; self < LEADER && (child = fork()) != 0; self++)
        need(child > 0, "fork");
    run(self, heartbeats, answers);
    while (wait(NULL) > 0)
        continue;
    return 0;
}
