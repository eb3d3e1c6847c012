/* machine/apply/session_id.h - the id of a session, which also says who owns it.
 *
 * From runtime 3 on, an id is INDEX-SUFFIX in hexadecimal digits. The leader makes the suffix and puts it into the entry: 128 random
 * bits, then a 64-bit hash of the owner's credential. The state finds a session by its whole id, so a client cannot
 * change the owner part. A node can therefore check ownership from the request alone, before it reaches the log.
 *
 * In an end user's id, INDEX gives way to the letter "g" for a guest or "u" for others, and 12 digits of the owner's hash. So the
 * sessions of one user, and of each kind of user, are adjacent rows, which the tree counts without a scan.
 *
 * Sessions of older runtimes, and those that test tools open, have the short form INDEX-HASH. Its 32 bits depend on the cluster, the
 * index and the name of the owner's token. It cannot tell the key holder from an anonymous client, nor two tokens of one name.
 */
#ifndef MACHINE_APPLY_SESSION_ID_H
#define MACHINE_APPLY_SESSION_ID_H

#include "base/slice.h"

enum { SESSION_TEXT_MAX = 64, SESSION_RANDOM_BYTES = 16, SESSION_SUFFIX_DIGITS = 2 * SESSION_RANDOM_BYTES + 16 };

/* Writes the suffix of a new id, zero-terminated. `credential` is any number that identifies the owner. */
void session_id_suffix(const uint8_t random[SESSION_RANDOM_BYTES], uint64_t credential,
                       char suffix[SESSION_SUFFIX_DIGITS + 1]);

/* Writes an end user's id. Its first SESSION_USER_DIGITS characters are the same in all ids of that user. */
enum { SESSION_USER_DIGITS = 13 };
void session_id_of_user(bool guest, struct slice suffix, char id[SESSION_TEXT_MAX]);

/* Whether an id has the long form, and whether such an id belongs to this credential. */
bool session_id_is_long(struct slice id);
bool session_id_has_owner(struct slice id, uint64_t credential);

/* An ordered session has "_" instead of "-" in its id, so its row needs no field for that. A short id is never ordered. */
void session_id_set_ordered(char id[SESSION_TEXT_MAX]);
bool session_id_is_ordered(struct slice id);

/* Returns a number that all sessions of one credential share, and that two credentials rarely do. Short ids have 0. */
uint16_t session_id_owner(struct slice id);

/* Writes an id of the short form, and tests for one. `user`: the name of the owner's token; empty: the owner has none. */
void session_id_short(uint64_t cluster_id, uint64_t index, struct slice user, char id[SESSION_TEXT_MAX]);
bool session_id_has_user(struct slice id, uint64_t cluster_id, struct slice user);

/* Returns the index of the entry that opened the session. */
uint64_t session_id_index(struct slice id);

#endif
