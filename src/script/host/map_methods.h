/* script/host/map_methods.h - the table of the methods of maps. Their registration, the host's error texts, `tidelock check`,
 * `tidelock help` and the editor types derive from it. The README of the source says how to add a method.
 *
 * The columns are those of script/host/ctx.h, except:
 *   kind       FUNCTION: every map has the method; INDEXED: only a map with indexes has it
 *   places     CTX_COMMAND if it writes, otherwise CTX_SERVICE
 *   type       leaves out `self`. ROW is the type of the map's rows, and RECORD that of a row with fields
 *
 * The error for an unknown method lists the rows in this order. That text is a replicated result, so add new rows at the end.
 */
#ifndef SCRIPT_HOST_MAP_METHODS_H
#define SCRIPT_HOST_MAP_METHODS_H

/* clang-format off */
/*    name, kind, runtime, places, type, checks, help */
#define MAP_METHODS(X) \
    X(get, FUNCTION, 1, CTX_SERVICE, "fun(key: tidelock.key): ROW?", "key", "Returns a copy of the row, or nil.") \
    X(has, FUNCTION, 1, CTX_SERVICE, "fun(key: tidelock.key): boolean", "key", "Returns whether the row exists.") \
    X(put, FUNCTION, 1, CTX_COMMAND, "fun(key: tidelock.key, value: ROW, expiry?: tidelock.put_expiry)", "key value put_expiry", \
      "Stores the row. If it has an expiry, `expiry` is required: 'keep_expiry', 'no_expiry', { ttl = ms } or { expires = time }.") \
    X(del, FUNCTION, 1, CTX_COMMAND, "fun(key: tidelock.key): boolean", "key", "Deletes the row, and returns whether it existed.") \
    X(take, FUNCTION, 1, CTX_COMMAND, "fun(key: tidelock.key): ROW?", "key", "Deletes the row, and returns it, or nil.") \
    X(add, FUNCTION, 1, CTX_COMMAND, "fun(key: tidelock.key, n: number, field?: string|tidelock.expiry, expiry?: tidelock.expiry): number", \
      "key number add_field put_options", \
      "Adds to a row that is a number (0 if it is missing), or to a field of an existing row, such as 'stock.free'. Returns the sum.") \
    X(update, FUNCTION, 1, CTX_COMMAND, "fun(key: tidelock.key, f: (fun(copy?: ROW): ROW?)): ROW?", "key change", \
      "Stores and returns the result of f. The result nil deletes the row; nil and a reason refuse the call.") \
    X(clear, FUNCTION, 1, CTX_COMMAND, "fun(keys?: tidelock.selector, options?: { limit?: integer }): integer", "selector clear_options", \
      "Deletes the selected rows, or the first `limit` of them, and returns their number.") \
    X(len, FUNCTION, 1, CTX_SERVICE, "fun(keys?: tidelock.selector): integer", "selector", "Returns the number of selected rows.") \
    X(first, FUNCTION, 1, CTX_SERVICE, "fun(keys?: tidelock.selector): tidelock.key?, ROW?", "selector", \
      "Returns the first selected key and its row, or nil.") \
    X(last, FUNCTION, 1, CTX_SERVICE, "fun(keys?: tidelock.selector): tidelock.key?, ROW?", "selector", \
      "Returns the last selected key and its row, or nil.") \
    X(pairs, FUNCTION, 1, CTX_SERVICE, "fun(keys?: tidelock.selector, options?: tidelock.opts): fun(): tidelock.key, ROW, integer?", \
      "selector loop_options", \
      "Iterates in key order over key, row and expiry time. { prefix = 'ann' } also selects 'anna'; { 'ann', ctx.all } does not.") \
    X(range, FUNCTION, 1, CTX_SERVICE, \
      "fun(low?: tidelock.bound, high?: tidelock.bound, options?: tidelock.opts): fun(): tidelock.key, ROW, integer?", "key key loop_options", \
      "Iterates over key, row and expiry time, from `low` up to, but excluding, `high`.") \
    X(page, FUNCTION, 2, CTX_SERVICE, "fun(options?: tidelock.page_options): tidelock.page", "page_options", \
      "Returns { rows, next }: some rows, and the token for the next ones.") \
    X(list, FUNCTION, 2, CTX_SERVICE, "fun(options?: tidelock.row_options): tidelock.value[]", "list_options", \
      "Returns a list of the rows, without their keys.") \
    X(sum, FUNCTION, 2, CTX_SERVICE, "fun(options?: tidelock.sum_options): number", "sum_options", \
      "Returns the sum of the rows, or of their `field`. It visits each row, as a loop does.") \
    X(need, FUNCTION, 2, CTX_SERVICE, "fun(key: tidelock.key, code?: string, message?: string): ROW", "key code message", \
      "Returns a copy of the row, or fails with `code`, by default NOT_FOUND.") \
    X(insert, FUNCTION, 2, CTX_COMMAND, "fun(key: tidelock.key, value: ROW, expiry?: tidelock.expiry): tidelock.key", \
      "key value put_options", "Stores the row and returns the key, or fails with EXISTS.") \
    X(patch, FUNCTION, 2, CTX_COMMAND, \
      "fun(key: tidelock.key, fields: table<string, tidelock.value>, options?: { remove?: string|string[] }): RECORD", \
      "key fields patch_options", \
      "Removes the fields in `remove`, sets `fields` and returns the new row, or fails with NOT_FOUND. A nil in `fields` removes nothing.") \
    X(by, INDEXED, 2, CTX_SERVICE, \
      "fun(index: string, keys?: tidelock.selector, options?: tidelock.index_options): fun(): tidelock.key, ROW, integer?", \
      "name selector by_options", "Iterates in the order of an index over key, row and expiry time.") \
    X(count, INDEXED, 2, CTX_SERVICE, "fun(index: string, keys?: tidelock.selector): integer", "name selector", \
      "Returns the number of keys in an index, without reading rows.") \
    X(one, INDEXED, 2, CTX_SERVICE, "fun(index: string, keys?: tidelock.selector): tidelock.key?, ROW?", "name selector", \
      "Returns the key and the row that come first in an index, or nil.")
/* clang-format on */

#endif
