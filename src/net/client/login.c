/* net/client/login.c - see net/client/login.h. */
#include "net/client/login.h"

#include <stdio.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/checksum.h"
#include "base/platform.h"
#include "net/tls/signature.h"
#include "wire/json_read.h"
#include "wire/user.h"

struct jwt {
    struct buffer header, payload; /* as MessagePack */
    struct buffer signature;
    struct slice signed_text;
};

/* base64_decode also takes padding, blanks and the other alphabet, which RFC 7515 forbids. */
static bool decode(struct slice text, struct buffer *bytes)
{
    size_t at = 0;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || memchr("+/=", text.data[i], 3) != NULL)
            return false;
    return base64_decode(text, false, bytes, &at) == BASE64_GOOD;
}

static bool decode_json(struct slice text, struct buffer *packed)
{
    struct buffer json = {0};
    const bool good =
        decode(text, &json) && json_to_pack(buffer_slice(&json), JSON_NULL_FOREIGN, NUMBER_SHORT, packed) == NULL;
    buffer_close(&json);
    return good;
}

/* Returns a member, with the type PACK_NIL if there is none. */
static struct pack_item item_of(const struct buffer *map, const char *name)
{
    const struct slice value = pack_field_of(buffer_slice(map), name);
    struct pack_item item = {.type = PACK_NIL};
    if (value.size == 0)
        return item;
    struct pack_reader reader = pack_reader_make(value);
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    return item;
}

static struct slice text_of(const struct buffer *map, const char *name)
{
    const struct pack_item item = item_of(map, name);
    return item.type == PACK_STR ? item.bytes : (struct slice){0};
}

/* Leaves *ms unchanged if the claim is absent. Returns false if it is no number. */
static bool read_time(const struct jwt *jwt, const char *name, double *ms)
{
    const struct pack_item item = item_of(&jwt->payload, name);
    if (item.type == PACK_INT || item.type == PACK_FLOAT)
        *ms = 1000 * (item.type == PACK_INT ? (double)item.integer : item.number);
    return item.type == PACK_INT || item.type == PACK_FLOAT || item.type == PACK_NIL;
}

/* True if a claim, or an element of its list, is among `values` (wire/issuer.h). Booleans and whole numbers count as their text. */
static bool matches(struct slice claim, struct slice values, uint8_t separator)
{
    struct pack_reader reader = pack_reader_make(claim), list = reader;
    struct slice element;
    uint32_t count = 0;
    if (claim.size > 0 && pack_read_array(&list, &count) == STATUS_OK)
        reader = list;
    while (claim.size > 0 && pack_skip(&reader, PACK_DEPTH_MAX, &element) == STATUS_OK) {
        struct pack_item item;
        char number[24] = "";
        list = pack_reader_make(element);
        CHECK(pack_read(&list, &item) == STATUS_OK);
        if (item.type == PACK_INT)
            (void)snprintf(number, sizeof number, "%lld", (long long)item.integer);
        const struct slice text = item.type == PACK_STR       ? item.bytes
                                  : item.type == PACK_BOOLEAN ? slice_text(item.boolean ? "true" : "false")
                                                              : slice_text(number);
        for (size_t at = 0, start = 0; at <= values.size; at++) {
            if (at < values.size && values.data[at] != separator)
                continue;
            if (slice_equal(text, slice_make(values.data + start, at - start)))
                return true;
            start = at + 1;
        }
    }
    return false;
}

/* A credential without a kid can only mean the issuer's single key, or one without a kid. */
static bool find_key(const struct jwt *jwt, struct issuer issuer, struct issuer_key *key)
{
    const struct slice id = text_of(&jwt->header, "kid");
    while (issuer_next_key(&issuer, key))
        if (slice_equal(key->algorithm, text_of(&jwt->header, "alg")) &&
            (slice_equal(key->id, id) || (id.size == 0 && issuer.key_count == 1)))
            return true;
    return false;
}

/* Finds a claim by its name, or by a path such as realm_access.roles. Names may have dots too, so each split is tried. */
static struct slice claim(struct slice map, struct slice path)
{
    struct slice value = map.size > 0 ? pack_find(map, path) : map;
    for (size_t at = 0; at < path.size && map.size > 0 && value.size == 0; at++)
        if (path.data[at] == '.')
            value = claim(pack_find(map, slice_make(path.data, at)),
                          slice_make(path.data + at + 1, path.size - at - 1));
    return value;
}

/* True if `matches` gives `wanted` for each entry of a map from claims to values. */
static bool all_match(const struct jwt *jwt, struct slice conditions, bool wanted)
{
    struct pack_reader reader = pack_reader_make(conditions);
    struct slice path, values;
    uint32_t count = 0;
    if (conditions.size > 0 && pack_read_map(&reader, &count) == STATUS_OK)
        while (pack_read_text(&reader, &path) == STATUS_OK && pack_read_text(&reader, &values) == STATUS_OK)
            if (matches(claim(buffer_slice(&jwt->payload), path), values, ' ') != wanted)
                return false;
    return true;
}

/* A provider signs these with the keys, audience and subject of a login (OpenID Connect Back-Channel Logout, 2.4). The type is
 * optional, and the event is not. */
static bool is_logout(const struct jwt *jwt)
{
    const struct slice type = text_of(&jwt->header, "typ");
    return slice_equal(type, slice_text("logout+jwt")) || slice_equal(type, slice_text("application/logout+jwt")) ||
           claim(buffer_slice(&jwt->payload),
                 slice_text("events.http://schemas.openid.net/event/backchannel-logout"))
                   .size > 0;
}

/* Appends a list of roles without those that are not among `roles`. */
static void keep_roles(struct pack_reader elements, struct slice roles, struct buffer *out)
{
    struct slice role;
    uint32_t kept = 0;
    const size_t head = out->size;
    pack_array(out, 0);
    while (pack_skip(&elements, PACK_DEPTH_MAX, &role) == STATUS_OK)
        if (matches(role, roles, ',')) {
            buffer_append(out, role.data, role.size);
            kept++;
        }
    pack_set_head(out, head, 1, pack_array, kept);
}

/* Returns false if the claims exceed their bounds. A list of roles does not count here, because its bound depends on the runtime
 * (replica/claims.h). */
static bool choose_claims(const struct jwt *jwt, const struct issuer *issuer, struct buffer *claims)
{
    struct pack_reader reader = pack_reader_make(issuer->claims);
    struct buffer pairs = {0};
    struct slice name, source;
    uint32_t count = 0, found = 0;
    if (pack_read_map(&reader, &count) != STATUS_OK)
        return true;
    while (pack_read_text(&reader, &name) == STATUS_OK && pack_read_text(&reader, &source) == STATUS_OK) {
        const struct slice value = claim(buffer_slice(&jwt->payload), source);
        if (value.size == 0)
            continue;
        struct pack_reader list = pack_reader_make(value);
        const bool filters = issuer->roles.size > 0 && slice_is(name, "role");
        const bool filters_list = filters && pack_read_array(&list, &count) == STATUS_OK;
        if (filters && !filters_list && !matches(value, issuer->roles, ','))
            continue;
        pack_text(&pairs, name);
        if (filters_list)
            keep_roles(list, issuer->roles, &pairs);
        else
            buffer_append(&pairs, value.data, value.size);
        found++;
    }
    if (found == 0)
        return true;
    pack_map(claims, found);
    buffer_append(claims, pairs.data, pairs.size);
    buffer_close(&pairs);
    reader = pack_reader_make(buffer_slice(claims));
    const struct pack_item role = item_of(claims, "role");
    const size_t exempt = role.type == PACK_ARRAY ? pack_field_of(buffer_slice(claims), "role").size - 1 : 0;
    return claims->size - exempt <= USER_CLAIMS_MAX && pack_skip(&reader, USER_CLAIMS_DEPTH_MAX, NULL) == STATUS_OK;
}

static uint64_t mark_of(const struct issuer *issuer, const struct issuer_key *key)
{
    const uint64_t settings =
        hash64_of_two(hash64(issuer->head.data, issuer->head.size), hash64(issuer->tail.data, issuer->tail.size));
    return hash64_of_two(settings, hash64(key->packed.data, key->packed.size));
}

/* Returns why the credential is refused, or NULL. */
static const char *admit(const struct jwt *jwt, const struct issuer *issuer, const struct issuer_key *key,
                         uint64_t now_ms, struct login *login)
{
    const struct slice subject = text_of(&jwt->payload, "sub");
    double begins_ms = 0;
    if (item_of(&jwt->header, "crit").type != PACK_NIL)
        return "this credential needs an extension (crit) that tidelock does not have";
    if (!signature_is_valid(key, jwt->signed_text, buffer_slice(&jwt->signature)))
        return "the signature of this credential is wrong";
    if (is_logout(jwt))
        return "this is a logout token, not a login";
    if (!matches(claim(buffer_slice(&jwt->payload), issuer->audience_claim), issuer->audience, ' '))
        return "this credential is for another audience; tidelock users list shows the right one, and its claim";
    if (!all_match(jwt, issuer->required, true) || !all_match(jwt, issuer->refused, false))
        return "this credential lacks a required claim, or has a refused one; tidelock users list shows them";
    if (!read_time(jwt, "exp", &login->ends_ms) || login->ends_ms <= (double)now_ms)
        return "this credential has expired, or has no expiry (exp): log in again";
    if (!read_time(jwt, "nbf", &begins_ms) || begins_ms > (double)now_ms + LOGIN_EARLY_MS)
        return "this credential is not valid yet (nbf): check the clocks";
    bool is_name = subject.size > 0 && issuer->name.size + 1 + subject.size <= USER_NAME_MAX;
    for (size_t i = 0; i < subject.size && is_name; i++)
        is_name = subject.data[i] >= ' ' && subject.data[i] != 0x7F;
    /* Each unpaired surrogate has become U+FFFD, so different subjects would be one user. */
    if (!is_name || platform_memmem(subject.data, subject.size, "\xEF\xBF\xBD", 3) != NULL)
        return "this credential needs a subject (sub) of valid Unicode without control characters, at most 399 "
               "bytes with the issuer";
    if (!choose_claims(jwt, issuer, &login->claims))
        return "the chosen claims of this credential exceed 1 KiB or 8 levels: choose fewer in tidelock users "
               "trust";
    buffer_append(&login->user, issuer->name.data, issuer->name.size);
    buffer_append_byte(&login->user, '|');
    buffer_append(&login->user, subject.data, subject.size);
    login->key_mark = mark_of(issuer, key);
    return NULL;
}

/* Every version of dev has made such a key. `tidelock users trust` cannot, because it takes only public keys. */
static bool is_dev_key(const struct issuer *issuer, const struct issuer_key *key)
{
    return slice_equal(issuer->name, slice_text(ISSUER_DEV)) && slice_equal(key->id, slice_text("dev")) &&
           slice_equal(key->algorithm, slice_text("HS256"));
}

bool login_has_dev_key(struct slice issuers)
{
    struct issuer issuer;
    struct issuer_key key;
    return issuer_find(issuers, slice_text(ISSUER_DEV), &issuer) && issuer_next_key(&issuer, &key) &&
           is_dev_key(&issuer, &key);
}

enum login_verdict login_verify(struct slice credential, struct login_trust trust, struct login *login,
                                const char **why)
{
    struct slice parts[3];
    for (size_t i = 0, at = 0; i < 3; at += parts[i++].size + 1) {
        const uint8_t *dot = memchr(credential.data + at, '.', credential.size - at);
        if ((dot == NULL) != (i == 2))
            return LOGIN_UNKNOWN;
        parts[i] = slice_make(credential.data + at,
                              (dot != NULL ? (size_t)(dot - credential.data) : credential.size) - at);
    }
    struct jwt jwt = {.signed_text = slice_make(credential.data, parts[0].size + 1 + parts[1].size)};
    struct issuer issuer;
    struct issuer_key key;
    enum login_verdict verdict = LOGIN_UNKNOWN;
    if (credential.size > LOGIN_BYTES_MAX || !decode_json(parts[0], &jwt.header) ||
        !decode_json(parts[1], &jwt.payload) || !decode(parts[2], &jwt.signature))
        *why = "this credential is no JSON Web Token of at most 16 KiB";
    else if (!issuer_find(trust.issuers, text_of(&jwt.payload, "iss"), &issuer))
        *why =
            "the issuer (iss) of this credential is not trusted here; log in again, or get a new guest credential";
    else if (!find_key(&jwt, issuer, &key))
        *why = "no trusted key has the kid and the algorithm of this credential: log in again, or renew the keys "
               "with tidelock users trust";
    else if (!trust.dev && is_dev_key(&issuer, &key)) {
        verdict = LOGIN_INVALID;
        *why = "this credential is from tidelock dev, and only nodes that dev has started accept it: log in with a "
               "trusted provider (tidelock help users)";
    } else
        verdict = (*why = admit(&jwt, &issuer, &key, trust.now_ms, login)) == NULL ? LOGIN_VALID : LOGIN_INVALID;
    if (verdict != LOGIN_VALID)
        login_close(login);
    buffer_close(&jwt.header);
    buffer_close(&jwt.payload);
    buffer_close(&jwt.signature);
    return verdict;
}

bool login_holds(const struct login *login, struct login_trust trust)
{
    const uint8_t *bar = memchr(login->user.data, '|', login->user.size);
    struct issuer issuer;
    struct issuer_key key;
    if (login->ends_ms > (double)trust.now_ms &&
        issuer_find(trust.issuers, slice_make(login->user.data, (size_t)(bar - login->user.data)), &issuer))
        while (issuer_next_key(&issuer, &key))
            if (mark_of(&issuer, &key) == login->key_mark)
                return true;
    return false;
}

void login_close(struct login *login)
{
    buffer_close(&login->user);
    buffer_close(&login->claims);
    *login = (struct login){0};
}

bool login_sign(const struct issuer_key *key, struct slice payload, struct buffer *out)
{
    char header[ISSUER_TEXT_MAX + 32];
    uint8_t mac[SIGNATURE_HMAC_BYTES] = {0};
    const size_t start = out->size;
    (void)snprintf(header, sizeof header, "{\"alg\":\"HS256\",\"kid\":\"%.*s\"}", (int)key->id.size,
                   (const char *)key->id.data);
    base64_encode(slice_text(header), BASE64_URL, out);
    buffer_append_byte(out, '.');
    base64_encode(payload, BASE64_URL, out);
    const bool good = signature_hmac(key->first, slice_make(out->data + start, out->size - start), mac);
    buffer_append_byte(out, '.');
    base64_encode(slice_make(mac, sizeof mac), BASE64_URL, out);
    return good;
}
