/* net/socket/lookup.c - see net/socket/lookup.h. */
#include "net/socket/lookup.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "net/socket/listener.h"

/* glibc uses this memory while the lookup runs. */
struct lookup {
    struct gaicb request;
    struct addrinfo hints;
    char host[NET_HOST_MAX];
    char service[16];
    bool left; /* nobody waits for the result */
    struct lookup *next;
};

/* The look-ups that run, and those whose result was not fetched. They belong to the process, as glibc's threads do. */
static struct lookup *lookups;

static void forget(struct lookup **at)
{
    struct lookup *lookup = *at;
    *at = lookup->next;
    if (lookup->request.ar_result != NULL)
        freeaddrinfo(lookup->request.ar_result);
    mem_free(lookup);
}

static struct lookup **place_of(const char *host, unsigned port)
{
    char service[16];
    struct lookup **at = &lookups;
    snprintf(service, sizeof service, "%u", port);
    while (*at != NULL && (strcmp((*at)->host, host) != 0 || strcmp((*at)->service, service) != 0))
        at = &(*at)->next;
    return at;
}

void lookup_begin(const char *host, unsigned port)
{
    for (struct lookup **at = &lookups; *at != NULL;)
        if ((*at)->left && gai_error(&(*at)->request) != EAI_INPROGRESS)
            forget(at);
        else
            at = &(*at)->next;
    struct lookup **place = place_of(host, port);
    if (*place != NULL) {
        (*place)->left = false;
        return;
    }
    struct lookup *lookup = mem_zalloc(1, sizeof *lookup);
    snprintf(lookup->host, sizeof lookup->host, "%s", host);
    snprintf(lookup->service, sizeof lookup->service, "%u", port);
    lookup->hints =
        (struct addrinfo){.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    lookup->request =
        (struct gaicb){.ar_name = lookup->host, .ar_service = lookup->service, .ar_request = &lookup->hints};
    struct gaicb *list[1] = {&lookup->request};
    if (getaddrinfo_a(GAI_NOWAIT, list, 1, NULL) == 0)
        *place = lookup;
    else
        mem_free(lookup);
}

void lookup_leave(const char *host, unsigned port)
{
    struct lookup *lookup = *place_of(host, port);
    if (lookup != NULL)
        lookup->left = true;
}

enum status lookup_find(const char *host, unsigned port, struct addrinfo **list, const char **why)
{
    struct lookup **place = place_of(host, port);
    if (*place == NULL) { /* somebody else has fetched it, or it could not begin */
        lookup_begin(host, port);
        return STATUS_INCOMPLETE;
    }
    (*place)->left = false;
    const int error = gai_error(&(*place)->request);
    if (error == EAI_INPROGRESS)
        return STATUS_INCOMPLETE;
    if (error == 0) {
        *list = (*place)->request.ar_result;
        (*place)->request.ar_result = NULL;
    } else {
        *why = error == EAI_NONAME || error == EAI_NODATA ? "no address is known for this name"
               : error == EAI_AGAIN                       ? "no name server answers"
                                                          : gai_strerror(error);
    }
    forget(place);
    return error == 0 ? STATUS_OK : STATUS_NOT_FOUND;
}
