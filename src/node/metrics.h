/* node/metrics.h - tidelock.metrics: counts what clients ask, and writes all metrics of this node. Private to node/.
 *
 * The loop's thread alone counts: a request costs two additions and a look into a small table. Requests are counted by
 * command, for as many names of services as METRICS_COMMANDS_MAX; further ones, and names that no service has, count
 * together as "other". So no client can make the number of series grow.
 */
#ifndef NODE_METRICS_H
#define NODE_METRICS_H

#include "net/client/client.h"

struct log_job;
struct metrics;
struct node;

enum { METRICS_COMMANDS_MAX = 250 };

struct metrics *metrics_new(void);
void metrics_free(struct metrics *metrics);

/* The clock is read once for all requests that begin, or end, between two calls of this function. */
void metrics_time_passes(struct metrics *metrics);

/* Counts a client that has shown a refused token, and logs why. `from`: its address. */
void metrics_count_refused_token(struct metrics *metrics, const char *from, const char *why);

/* Logs a request that was denied before it got a name. */
void metrics_log_denial(struct metrics *metrics, const char *from, const char *why);

/* Notes that a client has verified and stored a backup. */
void metrics_note_backup(struct metrics *metrics);

/* Counts a connection that began as a member's, and has not proven that it is one. */
void metrics_count_refused_member(struct metrics *metrics);

/* Begins to count a request. Returns false if its name has no series yet: then call metrics_begin_new with the name under
 * which it counts; empty: "other". */
bool metrics_begin(struct metrics *metrics, struct slice name, struct client_mark *mark);
void metrics_begin_new(struct metrics *metrics, struct slice name, struct client_mark *mark);

/* Counts the answer, and logs a denial. `from`: the client's address. */
void metrics_end(struct metrics *metrics, const struct client_mark *mark, const struct client_answer *answer,
                 const char *from);

/* Counts a job of the log that has come back. */
void metrics_logged(struct metrics *metrics, const struct log_job *job);

/* Keeps the error of a live query for tidelock.notable. */
void metrics_note_live_failure(struct metrics *metrics, struct slice name, struct slice error);

/* Appends the last requests that were refused or slow (tidelock.notable). */
void metrics_pack_notable(const struct metrics *metrics, struct buffer *out);

/* Appends a list of {mount, command, count, code}: the webhooks that got SCRIPT_ERROR, BUDGET or BUSY in the last day. */
void metrics_pack_failed_webhooks(struct metrics *metrics, struct buffer *out);

/* Append metrics in the text format of Prometheus. Those of requests are separate: they are many, and no problem depends on them. */
void metrics_write(const struct node *node, struct buffer *out);
void metrics_write_requests(const struct metrics *metrics, struct buffer *out);

#endif
