/* net/client/page.h - files for browsers: the page that a node shows at "/", which is embedded in the binary (src/web/), and the
 * operator's own below "/files/" (--http-files).
 *
 * All are in memory: no request waits for a disk, or gets a file that nobody meant to show.
 */
#ifndef NET_CLIENT_PAGE_H
#define NET_CLIENT_PAGE_H

#include "base/slice.h"

struct page_file {
    const char *type; /* "text/css; charset=utf-8" */
    struct slice bytes;
    const char *policy; /* what the browser lets it do; NULL: it is no file, but a plain text */
    bool embedded;      /* in the binary */
    bool lacks_slash;   /* the address is that of a folder without the final slash, so the answer is a redirect */
    size_t depth;       /* of a deep link: the number of folders between "/files/" and its address */
    char tag[20];       /* the quoted entity tag, which depends on the content alone; "": it is no file */
};

/* A file of the operator's. */
struct operator_file {
    struct slice name; /* "guests.html", "img/a.png" */
    struct slice bytes;
};

struct operator_files {
    const struct operator_file *list;
    size_t count;         /* 0: the node was not told to show any */
    const char *fallback; /* the name of the page for deep links (--http-fallback); NULL: none */
    const char *withheld; /* names the secrets and data that were left out; NULL: none */
};

enum page_found {
    PAGE_ELSEWHERE, /* the path is not one of a file */
    PAGE_FOUND,
    PAGE_MISSING /* there is no such file below "/files/" */
};

/* Finds what is at `path`: the node's page at "/", for a browser alone, and its other files below "/page/"; the
 * JavaScript client at "/client.js"; `files` below "/files/", where a folder stands for its index.html. `accept`: the field Accept of
 * the request. */
enum page_found page_find(const struct operator_files *files, struct slice path, struct slice accept,
                          struct page_file *file);

/* Appends the content of a file. The page for a deep link gets a relative <base>, so that its relative addresses lead below
 * "/files/" whatever prefix a proxy adds. */
void page_append(struct buffer *out, const struct page_file *file);

#endif
