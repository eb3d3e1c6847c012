/* tools/sim/disk/directory.h - the files of a simulated disk and their names, as they are now and as a crash would leave
 * them.
 *
 * Private to tools/sim/disk/.
 */
#ifndef TOOLS_SIM_DISK_DIRECTORY_H
#define TOOLS_SIM_DISK_DIRECTORY_H

#include "base/prng.h"
#include "storage/disk/disk.h"

enum { SECTOR = 512 };
enum { HARM_DESTROYED = 1, HARM_UNREADABLE = 2 }; /* values in `harmed` */

struct inode {
    uint64_t id;
    struct buffer durable;
    struct buffer now;
    struct buffer given_up; /* a byte a sector, not 0: its sync failed, and no later one brings it to the disk */
    struct buffer harmed;   /* a byte for each byte of the file, not 0: it was destroyed, and not written since */
    struct buffer good;     /* what a sound disk would hold in those places */
    uint64_t extent;        /* where the last byte that was ever written ends, but for zeros */
    uint32_t references;    /* names, open files */
    bool lost_first_sector;
};

struct disk_file {
    struct inode *inode;
    bool direct;
};

struct name {
    char text[DISK_NAME_MAX];
    struct inode *inode;
};

struct directory {
    struct name *names;
    size_t count;
    size_t capacity;
};

enum name_change { NAME_MADE, NAME_RENAMED, NAME_REMOVED, NAME_EXCHANGED };

/* One change of names since the directory was last synced. An exchange is a NAME_RENAMED, and then a NAME_EXCHANGED
 * for the other file: a crash leaves both or neither. */
struct change {
    enum name_change what;
    char from[DISK_NAME_MAX];
    char to[DISK_NAME_MAX];
    struct inode *inode; /* a reference of its own */
};

struct sim_names {
    struct directory now;
    struct directory durable;
    struct change *changes; /* what lies between the two, in order */
    size_t changes_count;
    size_t changes_capacity;
    uint64_t last_id; /* of an inode */
};

/* The names of a disk that sim_disk_new has made. */
struct sim_names *sim_disk_names(struct disk *disk);

/* Makes an empty file without a reference. */
struct inode *inode_new(struct sim_names *names);

/* Gives a reference up. */
void inode_release(struct inode *inode);

/* Writes; bytes between the end and `offset` become zeros. */
void inode_set_bytes(struct buffer *to, uint64_t offset, const uint8_t *data, size_t size);

/* Notes the bytes that belong at `offset`, before they are destroyed. An earlier note of a byte stays. */
void inode_note_harm(struct inode *inode, uint64_t offset, const uint8_t *good, size_t size);
/* Destroys the block at `offset`, which must be within the file. Reads of it fail until it is written again. */
void inode_lose_block(struct inode *inode, uint64_t offset);
bool inode_is_unreadable(const struct inode *inode, uint64_t offset, size_t size);
/* Drops the notes of bytes that are written anew, or cut off. */
void inode_forget_harm(struct inode *inode, uint64_t offset, uint64_t size);
/* Puts all noted bytes back, durably. */
void inode_undo_harm(struct inode *inode);

/* Power is back: decides sector by sector which of the bytes that were not synced survive. */
void inode_settle(struct inode *inode, struct prng *prng);

struct name *directory_find(struct directory *directory, const char *text);
void directory_set(struct directory *directory, const char *text, struct inode *inode);
void directory_drop(struct directory *directory, struct name *name);
void directory_copy(struct directory *to, const struct directory *from);
/* Calls `each` with the names, in byte order. */
void directory_list(const struct directory *directory, void (*each)(void *context, const char *name),
                    void *context);
void directory_close(struct directory *directory);

/* Remembers a change that was made to `now`, or forgets all, because they are durable or void. */
void names_note(struct sim_names *names, enum name_change what, const char *from, const char *to,
                struct inode *inode);
void names_forget(struct sim_names *names);

/* Power is back: of the changes that were not synced all, none or some are there. */
void names_settle(struct sim_names *names, struct prng *prng);

#endif
