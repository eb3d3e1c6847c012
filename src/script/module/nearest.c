/* script/module/nearest.c - see script/module/nearest.h. */
#include "script/module/nearest.h"

size_t name_distance(struct slice a, const char *b)
{
    size_t size = strlen(b);
    size_t rows[3][NEAREST_BYTES + 1];
    if (a.size > NEAREST_BYTES || size > NEAREST_BYTES)
        return NEAREST_BYTES;
    for (size_t j = 0; j <= size; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= a.size; i++) {
        size_t *now = rows[i % 3];
        const size_t *before = rows[(i + 2) % 3];
        const size_t *earlier = rows[(i + 1) % 3];
        now[0] = i;
        for (size_t j = 1; j <= size; j++) {
            bool same = a.data[i - 1] == (uint8_t)b[j - 1];
            size_t least = before[j - 1] + (same ? 0 : 1);
            least = before[j] + 1 < least ? before[j] + 1 : least;
            least = now[j - 1] + 1 < least ? now[j - 1] + 1 : least;
            if (i > 1 && j > 1 && a.data[i - 1] == (uint8_t)b[j - 2] && a.data[i - 2] == (uint8_t)b[j - 1] &&
                earlier[j - 2] + 1 < least)
                least = earlier[j - 2] + 1;
            now[j] = least;
        }
    }
    return rows[a.size % 3][size];
}

const char *nearest_name(struct slice name, const char *const *known)
{
    const char *nearest = NULL;
    size_t least = name.size < 4 ? 2 : 3;
    for (; *known != NULL; known++) {
        const size_t far = name_distance(name, *known);
        if (far < least) {
            least = far;
            nearest = *known;
        }
    }
    return nearest;
}
