/* base/slice.c - see base/slice.h. */
#include "base/slice.h"

#include "base/check.h"
#include "base/memory.h"

extern inline struct slice slice_make(const void *data, size_t size);
extern inline struct slice slice_text(const char *text);
extern inline bool slice_equal(struct slice left, struct slice right);
extern inline bool slice_is(struct slice slice, const char *text);
extern inline int slice_compare(struct slice left, struct slice right);
extern inline struct slice buffer_slice(const struct buffer *buffer);
extern inline uint8_t *buffer_reserve(struct buffer *buffer, size_t more);
extern inline void buffer_append(struct buffer *buffer, const void *data, size_t size);
extern inline void buffer_append_text(struct buffer *buffer, const char *text);
extern inline void buffer_append_byte(struct buffer *buffer, uint8_t byte);
extern inline void buffer_clear(struct buffer *buffer);

int slice_order(const void *left, const void *right)
{
    return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

static bool is_on_stack(const struct buffer *buffer)
{
    return buffer->capacity % 2 == 1;
}

static void resize(struct buffer *buffer, size_t capacity)
{
    capacity += capacity % 2;
    buffer->data = is_on_stack(buffer) ? memcpy(mem_alloc(capacity), buffer->data, buffer->size)
                                       : mem_realloc(buffer->data, capacity);
    buffer->capacity = capacity;
}

void buffer_grow(struct buffer *buffer, size_t more)
{
    CHECK(buffer->size + more >= more);
    size_t capacity = buffer->capacity < 64 ? 64 : buffer->capacity;
    while (capacity - buffer->size < more)
        capacity += capacity / 2 + 64;
    resize(buffer, capacity);
}

void buffer_consume(struct buffer *buffer, size_t size)
{
    CHECK(size <= buffer->size);
    if (size > 0 && size < buffer->size)
        memmove(buffer->data, buffer->data + size, buffer->size - size);
    buffer->size -= size;
}

void buffer_fit(struct buffer *buffer)
{
    if (buffer->size == 0)
        buffer_close(buffer);
    else
        resize(buffer, buffer->size);
}

void buffer_close(struct buffer *buffer)
{
    if (buffer->data != NULL && !is_on_stack(buffer))
        mem_free(buffer->data);
    *buffer = (struct buffer){0};
}
