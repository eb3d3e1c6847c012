/* base/embed.c - see base/embed.h. */
#include "base/embed.h"

#include "base/memory.h"

void embed_give_back(void)
{
    const struct embed_file *last = &embed_files[embed_files_count - 1];
    mem_pages_give_back((void *)embed_files[0].data, (size_t)(last->data + last->size - embed_files[0].data));
}
