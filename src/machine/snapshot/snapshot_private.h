/* machine/snapshot/snapshot_private.h - what taking, building and inspecting share: a frozen state, and the source of a
 * file's rows. Private to machine/. */
#ifndef MACHINE_SNAPSHOT_SNAPSHOT_PRIVATE_H
#define MACHINE_SNAPSHOT_SNAPSHOT_PRIVATE_H

#include "machine/apply/secret.h"
#include "machine/snapshot/snapshot.h"
#include "script/extension/format.h"
#include "state/view.h"

struct machine_frozen {
    struct machine_frozen *next; /* older */
    uint32_t holders;
    uint64_t catalog_version;
    struct view *view;
    struct snapshot_head head;
    struct vm_limits limits;
    struct cluster_secret secret;
    struct buffer configuration;
};

#define SNAPSHOT_UPGRADE "upgrade this command or node"

/* Appends to a sentence (printf's formats, at most 512 bytes a time). */
void snapshot_say(struct buffer *why, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Appends kv.rows key "a" for a row's key. */
void snapshot_say_row(struct buffer *why, const struct format_maps *maps, struct slice key);

/* Appends the value of a row without its deadline, unless it is the cluster's secret. */
void snapshot_say_value(struct buffer *why, struct slice key, struct slice value);

/* Appends what to do about a format that lacks the memory to read a published snapshot. */
void snapshot_advise_memory(struct buffer *why);

/* Notes a row of the kind HOST_MAPS in `maps`; ignores others. False: it is invalid. */
bool snapshot_note_map(struct format_maps *maps, struct slice key, struct slice value);

/* One row of rows_done more; CANCELLED when the work should end. */
enum status snapshot_step(struct snapshot_progress *progress);

/* Reads a file's rows, one after another, into a sink: the host's, then the service's through the format's own read.
 * Any result of the sink but OK ends the reading; INVALID with a reason in `why`. */
struct row_source {
    struct snapshot_reader *reader;
    struct snapshot_head head; /* borrows from the reader */
    const char *name;
    struct buffer *why;
    struct snapshot_progress *progress;
    enum status (*row)(void *context, struct slice key, struct slice value, struct buffer *why);
    void *context;
    struct vm_limits limits; /* from the host's rows: */
    struct format_maps maps;
    struct buffer format; /* the bundle that reads; empty: rows */
    bool lossy;           /* an export that may hold less than the state */
    uint32_t section;     /* of `piece` */
    struct slice piece;   /* the chunk at hand */
    bool end;             /* there is no piece: the footer agreed */
    bool out_of_memory;   /* the format has failed for that reason */
};

/* Opens a file and reads its head. `progress`, `why`, `row` and `context` must be set. OK, NOT_FOUND, CORRUPT,
 * UNSUPPORTED, IO. */
enum status row_source_open(struct row_source *source, struct disk *disk, const char *name) MUST_USE;

/* Reads the host's rows. UNSUPPORTED: a kind of rows that this version does not know. */
enum status row_source_host(struct row_source *source) MUST_USE;

/* Reads the service's rows by `format` (a bundle; empty: the file's own, or rows), and the file to its end.
 * UNSUPPORTED: the format cannot read it, or not within `lua_bytes_max`. */
enum status row_source_service(struct row_source *source, struct slice format, size_t lua_bytes_max) MUST_USE;

/* Works like row_source_service, for every reader but the one that verifies a new file. It allows the format much more memory
 * than that one did, and says what to do if it is still too little. `lua_bytes_option` is --lua-bytes-max, or 0; it can only
 * raise the bound. */
enum status row_source_published(struct row_source *source, struct slice format, size_t lua_bytes_option) MUST_USE;

/* Reads the file to its end in place of that, for its hashes alone. */
enum status row_source_skip(struct row_source *source) MUST_USE;

void row_source_close(struct row_source *source);

/* The sink that sums rows: the sums must be the head's. */
struct snapshot_sum {
    uint64_t rows;
    uint64_t bytes;
    unsigned __int128 digest;
    uint64_t rows_max; /* more are refused */
    const struct format_maps *maps;
};

enum status snapshot_sum_row(void *context, struct slice key, struct slice value, struct buffer *why);
bool snapshot_sum_agrees(const struct snapshot_sum *sum, const struct snapshot_head *head);

/* Reads a file once more to find its first difference from a view: a row that is missing or changed (the first by map
 * and key), or one that the view lacks. Appends the sentence. */
void snapshot_say_lost(const struct machine_frozen *frozen, struct disk *disk, const char *name,
                       size_t lua_bytes_max, struct snapshot_progress *progress, struct buffer *why);

#endif
