/* wire/issuer.c - see wire/issuer.h. */
#include "wire/issuer.h"

bool issuer_read(struct pack_reader *reader, struct issuer *issuer)
{
    const uint8_t *start = reader->at;
    struct slice keys;
    uint32_t count = 0;
    if (pack_read_array(reader, &count) != STATUS_OK || (count != 4 && count != 7 && count != 8) ||
        pack_read_text(reader, &issuer->name) != STATUS_OK ||
        pack_read_text(reader, &issuer->audience) != STATUS_OK ||
        pack_skip(reader, PACK_DEPTH_MAX, &issuer->claims) != STATUS_OK ||
        pack_skip(reader, PACK_DEPTH_MAX, &keys) != STATUS_OK)
        return false;
    issuer->head = slice_make(start, (size_t)(keys.data - start));
    issuer->audience_claim = slice_text("aud");
    issuer->required = issuer->refused = issuer->roles = (struct slice){0};
    start = reader->at;
    if (count >= 7 && (pack_read_text(reader, &issuer->audience_claim) != STATUS_OK ||
                       pack_skip(reader, PACK_DEPTH_MAX, &issuer->required) != STATUS_OK ||
                       pack_skip(reader, PACK_DEPTH_MAX, &issuer->refused) != STATUS_OK))
        return false;
    if (count == 8 && pack_read_text(reader, &issuer->roles) != STATUS_OK)
        return false;
    issuer->tail = slice_make(start, (size_t)(reader->at - start));
    issuer->keys = pack_reader_make(keys);
    return pack_read_array(&issuer->keys, &issuer->key_count) == STATUS_OK;
}

bool issuer_next_key(struct issuer *issuer, struct issuer_key *key)
{
    struct pack_reader *reader = &issuer->keys;
    const uint8_t *start = reader->at;
    uint32_t count = 0;
    const bool good =
        pack_read_array(reader, &count) == STATUS_OK && count == 4 &&
        pack_read_text(reader, &key->id) == STATUS_OK && pack_read_text(reader, &key->algorithm) == STATUS_OK &&
        pack_read_text(reader, &key->first) == STATUS_OK && pack_read_text(reader, &key->second) == STATUS_OK;
    key->packed = slice_make(start, (size_t)(reader->at - start));
    return good;
}

bool issuer_find(struct slice issuers, struct slice name, struct issuer *issuer)
{
    struct pack_reader reader = pack_reader_make(issuers);
    while (issuer_read(&reader, issuer))
        if (slice_equal(issuer->name, name))
            return true;
    return false;
}

static bool is_word(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    return text.size > 0 && text.size <= ISSUER_TEXT_MAX;
}

static bool are_values(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] > '~' ||
            (text.data[i] == ' ' && (i == 0 || text.data[i - 1] == ' ')))
            return false;
    return text.size > 0 && text.size <= ISSUER_VALUES_MAX && text.data[text.size - 1] != ' ';
}

/* The names are sorted, so the claims of a user come out canonical. Lua packs an empty table as a list. */
static bool are_claims(struct slice claims, bool (*is_value)(struct slice text))
{
    struct pack_reader reader = pack_reader_make(claims);
    struct pack_item map;
    struct slice name, source, previous = {0};
    if (pack_read(&reader, &map) != STATUS_OK ||
        (map.type != PACK_MAP && (map.type != PACK_ARRAY || map.count > 0)))
        return false;
    for (uint32_t i = 0; i < map.count; i++, previous = name)
        if (pack_read_text(&reader, &name) != STATUS_OK || pack_read_text(&reader, &source) != STATUS_OK ||
            !is_word(name) || !is_value(source) || slice_compare(previous, name) >= 0)
            return false;
    return map.count <= ISSUER_CLAIMS_MAX;
}

/* The upper bounds of an RSA key limit the cost of one verification. */
static bool is_key(const struct issuer_key *key, struct slice issuer)
{
    const struct slice first = key->first, second = key->second;
    const bool is_guest = slice_equal(issuer, slice_text(ISSUER_GUEST));
    if (key->id.size > 0 && !is_word(key->id))
        return false;
    if (slice_equal(key->algorithm, slice_text("HS256")))
        return (is_guest || slice_equal(issuer, slice_text(ISSUER_DEV))) && first.size >= 32 && first.size <= 128 &&
               second.size == 0;
    if (slice_equal(key->algorithm, slice_text("ES256")))
        return !is_guest && first.size == 32 && second.size == 32;
    return !is_guest && slice_equal(key->algorithm, slice_text("RS256")) && first.size >= 256 &&
           first.size <= 512 && first.data[0] >= (first.size == 256 ? 0x80 : 1) && second.size > 0 &&
           second.size <= 4 && second.data[0] >= (second.size == 1 ? 3 : 1);
}

const char *issuer_check(struct slice packed, uint64_t runtime)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct issuer issuer;
    struct issuer_key key;
    if (!issuer_read(&reader, &issuer) || pack_rest(&reader).size > 0 || (issuer.tail.size > 0 && runtime < 4) ||
        (issuer.roles.data != NULL && runtime < 10)) /* RULE_ISSUER_ROLES */
        return "tidelock.users takes nothing; or an issuer, to distrust it; or an issuer, an audience, a map of "
               "claims and a list of keys (tidelock help users)";
    if (!is_word(issuer.name) || memchr(issuer.name.data, '|', issuer.name.size) != NULL ||
        !(issuer.tail.size > 0 ? are_values : is_word)(issuer.audience))
        return "an issuer and an audience have 1 to 255 ASCII characters without spaces, and an issuer has no |";
    if (!are_claims(issuer.claims, is_word))
        return "choose at most 16 claims, whose names have 1 to 255 ASCII characters without spaces";
    if (issuer.tail.size > 0 && !(is_word(issuer.audience_claim) && are_claims(issuer.required, are_values) &&
                                  are_claims(issuer.refused, are_values)))
        return "require at most 16 claims, and refuse as many; their names and values are ASCII without spaces, "
               "and the values of one have at most 1 KiB";
    if (issuer.roles.size > ISSUER_ROLES_MAX)
        return "the roles to keep exceed 4 KiB: name only those that your services use";
    if (issuer.key_count == 0 || issuer.key_count > ISSUER_KEYS_MAX)
        return "an issuer has 1 to 16 keys";
    for (uint32_t i = 0; i < issuer.key_count; i++)
        if (!issuer_next_key(&issuer, &key) || !is_key(&key, issuer.name))
            return slice_equal(issuer.name, slice_text(ISSUER_GUEST))
                       ? "the issuer guest is the cluster itself: choose another name"
                       : "a key is for RS256 with 2048 to 4096 bits, or for ES256; its kid is ASCII without spaces";
    return NULL;
}
