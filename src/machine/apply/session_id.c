/* machine/apply/session_id.c - see machine/apply/session_id.h. */
#include "machine/apply/session_id.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"

enum { RANDOM_DIGITS = 2 * SESSION_RANDOM_BYTES, OWNER_DIGITS = SESSION_SUFFIX_DIGITS - RANDOM_DIGITS };

/* The leader calls this for each command in a session, so it avoids snprintf. */
static void write_owner(uint64_t credential, char owner[OWNER_DIGITS + 1])
{
    uint64_t hash = hash64(&credential, sizeof credential);
#pragma GCC unroll 16
    for (size_t i = OWNER_DIGITS; i > 0; i--, hash >>= 4)
        owner[i - 1] = "0123456789abcdef"[hash & 15];
    owner[OWNER_DIGITS] = 0;
}

void session_id_suffix(const uint8_t random[SESSION_RANDOM_BYTES], uint64_t credential,
                       char suffix[SESSION_SUFFIX_DIGITS + 1])
{
    for (size_t i = 0; i < SESSION_RANDOM_BYTES; i++)
        snprintf(suffix + 2 * i, 3, "%02x", random[i]);
    write_owner(credential, suffix + RANDOM_DIGITS);
}

void session_id_of_user(bool guest, struct slice suffix, char id[SESSION_TEXT_MAX])
{
    const char *digits = (const char *)suffix.data;
    snprintf(id, SESSION_TEXT_MAX, "%c%.*s-%.*s", guest ? 'g' : 'u', SESSION_USER_DIGITS - 1,
             digits + RANDOM_DIGITS, SESSION_SUFFIX_DIGITS, digits);
}

bool session_id_is_long(struct slice id)
{
    return id.size > SESSION_SUFFIX_DIGITS;
}

void session_id_set_ordered(char id[SESSION_TEXT_MAX])
{
    if (session_id_is_long(slice_text(id)))
        id[strlen(id) - SESSION_SUFFIX_DIGITS - 1] = '_';
}

bool session_id_is_ordered(struct slice id)
{
    return session_id_is_long(id) && id.data[id.size - SESSION_SUFFIX_DIGITS - 1] == '_';
}

bool session_id_has_owner(struct slice id, uint64_t credential)
{
    char owner[OWNER_DIGITS + 1];
    write_owner(credential, owner);
    return memcmp(id.data + id.size - OWNER_DIGITS, owner, OWNER_DIGITS) == 0;
}

uint16_t session_id_owner(struct slice id)
{
    return session_id_is_long(id) ? (uint16_t)hash64(id.data + id.size - OWNER_DIGITS, OWNER_DIGITS) : 0;
}

void session_id_short(uint64_t cluster_id, uint64_t index, struct slice user, char id[SESSION_TEXT_MAX])
{
    const uint64_t parts[3] = {cluster_id, index, user.size > 0 ? hash64(user.data, user.size) : 0};
    snprintf(id, SESSION_TEXT_MAX, "%llx-%08x", (unsigned long long)index,
             (unsigned)hash64(parts, user.size > 0 ? sizeof parts : 2 * sizeof parts[0]));
}

bool session_id_has_user(struct slice id, uint64_t cluster_id, struct slice user)
{
    char expected[SESSION_TEXT_MAX];
    session_id_short(cluster_id, session_id_index(id), user, expected);
    return slice_equal(id, slice_text(expected));
}

uint64_t session_id_index(struct slice id)
{
    char digits[17];
    snprintf(digits, sizeof digits, "%.*s", (int)(id.size < 16 ? id.size : 16), (const char *)id.data);
    return strtoull(digits, NULL, 16);
}
