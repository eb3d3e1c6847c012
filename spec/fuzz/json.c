/* json.c - JSON text (wire/json_read.h): what is taken comes back as text that means the same. */
#include "fuzz.h"
#include "wire/json_read.h"
#include "wire/json_write.h"
#include "wire/pack.h"

static void honest(void)
{
    fuzz_honest_text(
        "{\"a\":[1,-2.5e3,true,false,\"x\\u00e9\\ud83d\\ude00\\n\"],\"b\":{\"$base64\":\"AP8=\"},\"c\":null}");
    fuzz_honest_text("{\"$map\":[[\"k\",1],[{\"$base64\":\"/w==\"},[]]]}");
    fuzz_honest_text(" [ 9007199254740992 , 0.1 , -0 , 1E-7 , [[[[{}]]]] ] ");
}

static void read_json(struct slice input)
{
    struct buffer value = {0}, text = {0}, again = {0};
    if (json_to_pack(input, JSON_NULL_ABSENT, NUMBER_LONG, &value) == NULL) {
        CHECK(pack_check(buffer_slice(&value)) == STATUS_OK);
        CHECK(json_write(&text, buffer_slice(&value)) == STATUS_OK);
        CHECK(json_to_pack(buffer_slice(&text), JSON_NULL_REFUSED, NUMBER_LONG, &again) == NULL);
        CHECK(slice_equal(buffer_slice(&value), buffer_slice(&again)));
    } else {
        struct plain_fault fault;
        json_explain(input, JSON_NULL_ABSENT, NUMBER_LONG, &fault);
        CHECK(fault.line > 0 && fault.column > 0 && fault.what[0] != 0);
        CHECK_EQ(value.size, 0);
    }
    buffer_clear(&text);
    fuzz_whatever(json_write(&text, input)); /* as a packed value */
    buffer_close(&value);
    buffer_close(&text);
    buffer_close(&again);
}

const struct fuzz_target fuzz_json = {"json", honest, read_json};
