/* tools/history/text.h - the text format "lin1" for histories: one event a line.
 *
 *   TIME CLIENT inv  OPID OP KEY [ARG...]     OP: get, put V, append V, cas OLD NEW, incr N, del; OLD: nil or =V
 *   TIME CLIENT ok   OPID [RESULT]            get: nil or =V; cas, del: 0 or 1; incr: the new number; ? or nothing: unchecked
 *   TIME CLIENT fail OPID                     it certainly had no effect
 *   TIME CLIENT info OPID                     it may take effect at any later time, or never
 *
 * Blanks separate words. A word that begins with # begins a comment. TIME is a number without sign, with up to 9 digits
 * after the point. Lines need not be sorted by TIME, so files of several clients can be joined. At equal TIME, an
 * operation's begin comes before any end; otherwise the order of the lines counts. An OPID is unique in a text, and
 * names one operation from its begin to its end. A client may have several operations in progress. Words have no
 * control bytes. Limits: HISTORY_NAME_MAX bytes for CLIENT, OPID and KEY, HISTORY_LINE_MAX for a line, HISTORY_TEXT_MAX
 * for a text, and HISTORY_EVENTS_MAX events.
 */
#ifndef TOOLS_HISTORY_TEXT_H
#define TOOLS_HISTORY_TEXT_H

#include "tools/history/history.h"

enum {
    HISTORY_NAME_MAX = 1024,
    HISTORY_LINE_MAX = 1 << 20,
    HISTORY_TEXT_MAX = 1 << 29,
    HISTORY_EVENTS_MAX = 10000000
};

struct history_text;

struct history_error {
    uint32_t line; /* from 1 */
    char text[400];
};

/* Reads a text, which must stay valid as long as the result. On an error, returns NULL; `error` names the line, what is
 * wrong, and what is expected. Bytes of the text in this message are escaped. */
struct history_text *history_text_read(struct slice text, struct history_error *error);
void history_text_free(struct history_text *lines);

/* Returns the events of the text, in their order. The history lives as long as `lines`. */
struct history *history_text_history(struct history_text *lines);

/* Returns the line of event `at`, from 1, or the bytes of that line without its end. */
uint32_t history_text_line(const struct history_text *lines, uint32_t at);
struct slice history_text_bytes(const struct history_text *lines, uint32_t at);

/* Returns the OPID of an operation. */
struct slice history_text_opid(const struct history_text *lines, uint32_t op);

#endif
