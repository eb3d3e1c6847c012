/* wire/csv_pack.h - a line of CSV as MessagePack, if each cell has only one reading. lua/internal/cell.lua reads all others. */
#ifndef WIRE_CSV_PACK_H
#define WIRE_CSV_PACK_H

#include "base/slice.h"

/* Appends the first line of `text`, and returns its size with the line end. Returns 0 if the line has no end, has not `width`
 * cells, or has a cell that is empty, quoted or in doubt; `out` may have grown then.
 *
 * `layout` has an item for each value to append: its column from 0, its class, a size, and so many bytes to put before the
 * value. The classes are t: text; k: text that does not begin as a number does; i: whole number; n: number. */
size_t csv_pack_line(struct slice text, uint8_t separator, size_t width, struct slice layout, struct buffer *out);

#endif
