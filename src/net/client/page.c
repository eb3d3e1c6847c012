/* net/client/page.c - see net/client/page.h. */
#include "net/client/page.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/checksum.h"
#include "base/embed.h"
#include "wire/http_args.h"
#include "wire/http_field.h"

static const char source[] = "src/web/";
static const char page_folder[] = "/page/";
static const char files_folder[] = "/files/";
static const char front[] = "index.html";
static const char unknown_type[] = "application/octet-stream";

/* The page runs its own scripts alone, makes no markup of texts, talks to this node alone, and no other site can frame it. */
#define POLICY(scripts)                                                                                            \
    "default-src 'none'; script-src " scripts                                                                      \
    "; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "                                    \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
static const char page_policy[] = POLICY("'self'");

/* The lab alone may compile WebAssembly. That does not let it run a text as JavaScript. */
static const char lab[] = "lab.html";
static const char lab_policy[] = POLICY("'self' 'wasm-unsafe-eval'");

/* The operator's files do as they like, but no other site can lay them under its own page, and have its visitor click. */
static const char operators_policy[] = "frame-ancestors 'self'";

struct file_type {
    const char *ending;
    const char *type;
};

static bool ends_with(struct slice name, const char *ending, int (*compare)(const char *, const char *, size_t))
{
    const size_t size = strlen(ending);
    return name.size > size && compare((const char *)name.data + name.size - size, ending, size) == 0;
}

static const struct file_type assets[] = {{".html", "text/html; charset=utf-8"},
                                          {".css", "text/css; charset=utf-8"},
                                          {".js", "text/javascript; charset=utf-8"},
                                          {".mjs", "text/javascript; charset=utf-8"},
                                          {".json", "application/json"},
                                          {".txt", "text/plain; charset=utf-8"},
                                          {".svg", "image/svg+xml"},
                                          {".png", "image/png"},
                                          {".jpg", "image/jpeg"},
                                          {".jpeg", "image/jpeg"},
                                          {".gif", "image/gif"},
                                          {".webp", "image/webp"},
                                          {".ico", "image/x-icon"},
                                          {".woff2", "font/woff2"},
                                          {".wasm", "application/wasm"}};

/* A deep link may end like one of these, as in "preview/report.pdf". */
static const struct file_type media[] = {
    {".avif", "image/avif"}, {".mp3", "audio/mpeg"},  {".ogg", "audio/ogg"},      {".wav", "audio/wav"},
    {".mp4", "video/mp4"},   {".webm", "video/webm"}, {".pdf", "application/pdf"}};

static bool is_asset(struct slice name)
{
    for (size_t i = 0; i < sizeof assets / sizeof assets[0]; i++)
        if (ends_with(name, assets[i].ending, strncmp))
            return true;
    return false;
}

static const char *type_of(struct slice name)
{
    for (size_t i = 0; i < sizeof assets / sizeof assets[0]; i++)
        if (ends_with(name, assets[i].ending, strncasecmp))
            return assets[i].type;
    for (size_t i = 0; i < sizeof media / sizeof media[0]; i++)
        if (ends_with(name, media[i].ending, strncasecmp))
            return media[i].type;
    return unknown_type;
}

static enum page_found add_tag(struct page_file *file)
{
    const uint64_t hash = hash64_of_two(hash64(file->bytes.data, file->bytes.size), file->depth);
    snprintf(file->tag, sizeof file->tag, "\"%016llx\"", (unsigned long long)hash);
    return PAGE_FOUND;
}

static enum page_found find_embedded(struct slice name, struct page_file *file)
{
    for (unsigned long i = 0; i < embed_files_count; i++) {
        const char *path = embed_files[i].path;
        if (strncmp(path, source, sizeof source - 1) != 0 ||
            !slice_equal(slice_text(path + sizeof source - 1), name))
            continue;
        *file = (struct page_file){.type = type_of(name),
                                   .embedded = true,
                                   .bytes = slice_make(embed_files[i].data, embed_files[i].size),
                                   .policy = slice_equal(name, slice_text(lab)) ? lab_policy : page_policy};
        return add_tag(file);
    }
    return PAGE_ELSEWHERE;
}

static const struct operator_file *find_named(const struct operator_files *files, struct slice name)
{
    for (size_t i = 0; i < files->count; i++)
        if (slice_equal(files->list[i].name, name))
            return &files->list[i];
    return NULL;
}

/* Finds the index.html of a folder. It appends that name to `folder`. */
static const struct operator_file *find_front(const struct operator_files *files, struct buffer *folder)
{
    buffer_append_byte(folder, '/');
    buffer_append_text(folder, front);
    return find_named(files, buffer_slice(folder));
}

/* A last segment with a dot, as in "users/ann.lee", is a missing asset unless a browser navigates to it. */
static bool is_deep_link(struct slice path, struct slice accept, size_t *depth)
{
    bool has_dot = false;
    for (size_t i = 0; i < path.size; i++) {
        *depth += path.data[i] == '/';
        has_dot = path.data[i] == '.' || (has_dot && path.data[i] != '/');
    }
    return !has_dot || (!is_asset(path) && http_prefers_html(accept));
}

static enum page_found find_operators(const struct operator_files *files, struct slice path, struct slice accept,
                                      struct page_file *file)
{
    struct buffer name = {0};
    size_t depth = 0;
    const bool readable = http_decode(path, false, &name);
    if (name.size == 0 || name.data[name.size - 1] == '/')
        buffer_append(&name, front, sizeof front - 1);
    const struct operator_file *one = readable ? find_named(files, buffer_slice(&name)) : NULL;
    const struct operator_file *folders_front = one == NULL && readable ? find_front(files, &name) : NULL;
    buffer_close(&name);
    if (folders_front != NULL) {
        *file = (struct page_file){.type = type_of(folders_front->name), .lacks_slash = true};
        return PAGE_FOUND;
    }
    if (one == NULL && readable && files->fallback != NULL && is_deep_link(path, accept, &depth))
        one = find_named(files, slice_text(files->fallback));
    if (one == NULL)
        return PAGE_MISSING;
    *file = (struct page_file){
        .type = type_of(one->name), .bytes = one->bytes, .policy = operators_policy, .depth = depth};
    return add_tag(file);
}

/* Returns the offset after the first tag that begins with `start`; 0: there is none. */
static size_t after_tag(struct slice html, const char *start)
{
    const size_t size = strlen(start);
    for (size_t i = 0; i + size < html.size; i++)
        if (html.data[i] == '<' && strncasecmp((const char *)html.data + i, start, size) == 0) {
            const uint8_t *end = memchr(html.data + i, '>', html.size - i);
            return end != NULL ? (size_t)(end - html.data) + 1 : 0;
        }
    return 0;
}

void page_append(struct buffer *out, const struct page_file *file)
{
    size_t at = 0;
    if (file->depth > 0 && after_tag(file->bytes, "<base href") == 0) {
        at = after_tag(file->bytes, "<!doctype"); /* an element before it would cause quirks mode */
        buffer_append(out, file->bytes.data, at);
        buffer_append_text(out, "<base href=\"");
        for (size_t i = 0; i < file->depth; i++)
            buffer_append_text(out, "../");
        buffer_append_text(out, "\">");
    }
    if (at < file->bytes.size)
        buffer_append(out, file->bytes.data + at, file->bytes.size - at);
}

/* Takes `prefix` from the front of a path. */
static bool below(const char *prefix, struct slice path, struct slice *rest)
{
    const size_t size = strlen(prefix);
    if (path.size < size || memcmp(path.data, prefix, size) != 0)
        return false;
    *rest = slice_make(path.data + size, path.size - size);
    return true;
}

enum page_found page_find(const struct operator_files *files, struct slice path, struct slice accept,
                          struct page_file *file)
{
    struct slice rest;
    if (slice_equal(path, slice_text("/")))
        return http_prefers_html(accept) ? find_embedded(slice_text(front), file) : PAGE_ELSEWHERE;
    if (slice_equal(path, slice_text("/client.js")))
        return find_embedded(slice_text("client.js"), file);
    if (below(page_folder, path, &rest))
        return find_embedded(rest, file);
    return below(files_folder, path, &rest) ? find_operators(files, rest, accept, file) : PAGE_ELSEWHERE;
}
