/* login.c - the credentials of end users (net/client/login.h), and trusted issuers (wire/issuer.h). Each input is also signed as a
 * payload, because a changed credential would never get past its signature. */
#include "fuzz.h"
#include "net/client/login.h"
#include "wire/user.h"

#define SECRET "0123456789abcdef0123456789abcdef"

static const char dev[] = "\x94\xA3"
                          "dev\xA1x\x82\xA1m\xA1m\xA4role\xA3r.s\x91\x94\xA1k\xA5HS256\xD9\x20" SECRET "\xA0";
static const char payload[] = "{\"iss\":\"dev\",\"aud\":[\"y\",\"x\"],\"sub\":\"ann\",\"exp\":9.5,\"nbf\":1,\"m\":["
                              "{}],\"r\":{\"s\":\"staff\"}}";

static void sign(struct slice text, struct buffer *credential)
{
    CHECK(login_sign(&(struct issuer_key){.id = slice_text("k"), .first = slice_text(SECRET)}, text, credential));
}

static bool verify(struct slice credential, struct slice issuers)
{
    const struct login_trust trust = {.issuers = issuers, .now_ms = 5000};
    struct login login = {0};
    const char *why = NULL;
    const bool valid = credential.size > 0 && login_verify(credential, trust, &login, &why) == LOGIN_VALID;
    CHECK(valid == user_is_end_user(buffer_slice(&login.user)));
    CHECK(!valid || login_holds(&login, trust));
    CHECK(login.user.size <= USER_NAME_MAX && login.claims.size <= 2 * LOGIN_BYTES_MAX);
    CHECK(login.claims.size == 0 || pack_check(buffer_slice(&login.claims)) == STATUS_OK);
    login_close(&login);
    return valid;
}

static void honest(void)
{
    struct buffer credential = {0};
    sign(slice_text(payload), &credential);
    CHECK(issuer_check(slice_text(dev), 3) == NULL && verify(buffer_slice(&credential), slice_text(dev)));
    fuzz_honest(buffer_slice(&credential));
    fuzz_honest_text(payload);
    fuzz_honest_text(dev);
    buffer_close(&credential);
}

static void read_login(struct slice input)
{
    struct buffer credential = {0};
    const bool is_issuer = input.size > 0 && issuer_check(input, 4) == NULL;
    sign(is_issuer ? slice_text(payload) : input, &credential);
    (void)verify(buffer_slice(&credential), is_issuer ? input : slice_text(dev));
    (void)verify(input, slice_text(dev));
    buffer_close(&credential);
}

const struct fuzz_target fuzz_login = {"login", honest, read_login};
