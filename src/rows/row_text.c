/* rows/row_text.c - see rows/row_text.h. */
#include "rows/row_text.h"

#include "rows/host_rows.h"
#include "state/key.h"
#include "wire/json_write.h"

/* Shortens what was appended after `start`, at a character's boundary. */
static void shorten(struct buffer *out, size_t start)
{
    if (out->size - start <= SHOW_BYTES)
        return;
    size_t end = start + SHOW_BYTES - 3;
    while (end > start && (out->data[end] & 0xC0) == 0x80)
        end--;
    out->size = end;
    buffer_append_text(out, "...");
}

void row_text_value(struct buffer *out, struct slice value)
{
    size_t start = out->size;
    if (json_write(out, value) != STATUS_OK)
        buffer_append_text(out, "?");
    shorten(out, start);
}

void row_text_key(struct buffer *out, struct slice key)
{
    struct buffer packed = {0};
    if (!key_is_whole(key)) {
        buffer_append_text(out, "?");
        return;
    }
    row_key_pack(&packed, key);
    row_text_value(out, buffer_slice(&packed));
    buffer_close(&packed);
}
