/* library/calls.h - the open requests of a handle, and their way to the node. The caller of each function but the last holds the
 * handle's lock. */
#ifndef LIBRARY_CALLS_H
#define LIBRARY_CALLS_H

#include "library/codec.h"

void signal_raise(struct signal_pipe *signal);

/* Lowers the signal `ready`, before the poller looks at what raised it. */
void calls_rearm(struct tidelock *handle);

/* Wakes the thread `tidelock-calls`, or starts it, because there is something new for it to wait for. */
void calls_wake_helper(struct tidelock *handle);

/* True if the calling thread is within tidelock_poll or tidelock_close. */
bool calls_is_poller(const struct tidelock *handle);

/* Writes as much output as the socket takes. */
void calls_flush(struct tidelock *handle);

/* Sends the held requests if the node serves, and ends those that have timed out, or all if the node stops. After
 * tidelock_stop, it also stops the node once no call awaits an answer, or their time is over. */
void calls_review_held(struct tidelock *handle);

/* Closes the socket, whose input has been delivered to its end, and ends the requests that were on it. */
void calls_disconnect(struct tidelock *handle);

/* Finds the request that a message is for, and copies it to `call`. It frees the request if this is its last message. Returns
 * false if no callback is due. */
bool calls_match(struct tidelock *handle, const struct incoming *message, struct call *call);

/* Like tidelock_call, for the next step of a request that was accepted. After tidelock_stop, it works while the node runs on. */
uint64_t calls_continue(struct tidelock *handle, const char *name, const char *args,
                        const struct tidelock_request_options *options, tidelock_callback callback, void *context);

#endif
