/* tools/replay/changes.h - which rows the entries of a replay change, and by which line of Lua. Never on a node.
 *
 * The undo list of an entry has its changes, so what was undone is not among them. Lines cost time
 * (tools/replay/write_notes.h). So a command runs without them; if it changes a watched row, it is taken back, and
 * runs again with them. Other entries always run with them. lua/tools/native/changes.lua describes what is noted.
 */
#ifndef TOOLS_REPLAY_CHANGES_H
#define TOOLS_REPLAY_CHANGES_H

#include "machine/machine.h"

enum { CHANGES_KEYS_MAX = 16, CHANGES_BYTES_MAX = 256 * 1024 * 1024 };

enum changes_detail { CHANGES_INDEXES, CHANGES_ROWS, CHANGES_LINES };

/* The rows to watch. An empty `mount`: all rows of services. */
struct changes_rows {
    struct slice mount, map;
    struct slice keys; /* MessagePack values, one after another: an element of a key, or a list of them */
};

/* Begins anew, and copies `rows`. Only the last `keep` entries wait to be taken, and only as many as fit into
 * CHANGES_BYTES_MAX. False: a key is none, or there are too many. */
bool machine_watch_changes(struct machine *machine, const struct changes_rows *rows, uint64_t keep);
void machine_set_detail(struct machine *machine, enum changes_detail detail);

/* Counts the entries that have changed a watched row. */
uint64_t machine_changes_count(const struct machine *machine);

/* True if the watched map has existed since the beginning. */
bool machine_changes_saw_map(const struct machine *machine);

/* True if one of the watched keys has a row now. */
bool machine_has_watched_row(const struct machine *machine);

/* Appends a MessagePack list of the watched rows as they are stored, each a map with `key` and `after`, as of a write. */
void machine_pack_watched_rows(const struct machine *machine, struct buffer *out);

/* Appends the oldest entry that waits, as a MessagePack map, and forgets it. False: none waits. */
bool machine_take_change(struct machine *machine, struct buffer *out);

/* Appends a MessagePack list of the services' maps: "kv.rows". */
void machine_pack_maps(const struct machine *machine, struct buffer *out);

#endif
