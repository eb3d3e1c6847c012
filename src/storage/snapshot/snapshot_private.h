/* storage/snapshot/snapshot_private.h - shared by the writer and the reader of a snapshot file. Private to storage/. */
#ifndef STORAGE_SNAPSHOT_SNAPSHOT_PRIVATE_H
#define STORAGE_SNAPSHOT_SNAPSHOT_PRIVATE_H

#include "storage/snapshot/snapshot_file.h"

enum {
    SNAPSHOT_MAGIC = 0x31504E53,
    SNAPSHOT_LAYOUT = 1,
    SNAPSHOT_FRONT_BYTES = 16, /* before the head */
    CHUNK_HEADER_BYTES = 24,
    CHUNK_HASHED_BYTES = 16, /* bytes of the header that the hash covers */
    CHUNK_ZSTD = 1,
    FOOTER_STORED_BYTES = 40,
    FOOTER_BYTES = CHUNK_HEADER_BYTES + FOOTER_STORED_BYTES
};

#define SECTION_FOOTER UINT32_MAX

struct chunk_header {
    uint32_t section;
    uint32_t flags;
    uint32_t stored; /* bytes */
    uint32_t plain;  /* size before compression */
    uint64_t hash;
};

/* Hashes a chunk: its header up to the hash, and the stored bytes. The chunk's number is the seed. */
uint64_t chunk_hash(struct hasher *hasher, uint64_t number, const uint8_t header[CHUNK_HASHED_BYTES],
                    struct slice stored);
void chunk_header_encode(uint8_t at[CHUNK_HEADER_BYTES], const struct chunk_header *header);
struct chunk_header chunk_header_decode(const uint8_t at[CHUNK_HEADER_BYTES]);

/* Encodes the footer. seal->file_bytes includes the footer; the number on disk does not. */
void footer_encode(uint8_t at[FOOTER_STORED_BYTES], const struct snapshot_seal *seal);
struct snapshot_seal footer_decode(const uint8_t at[FOOTER_STORED_BYTES]);

/* Call this before writing `more` bytes after `written`. Checks for free space, and syncs the file if otherwise more
 * than SNAPSHOT_DIRTY_BYTES would not be synced. *synced counts the synced bytes. */
enum status snapshot_sync_steadily(struct disk *disk, struct disk_file *file, uint64_t *synced, uint64_t written,
                                   uint64_t more) MUST_USE;

#endif
