/* base/cancel.h - a flag with which one thread ends the work of another early. */
#ifndef BASE_CANCEL_H
#define BASE_CANCEL_H

#include <stdatomic.h>
#include <stdint.h>

struct cancel {
    _Atomic bool is_set;
    uint32_t misses; /* So many polls miss the flag. Tests with one thread thereby stop work in its middle. */
};

/* For the working thread: whether to stop. Once true, it stays so. NULL is never set. */
static inline bool cancel_poll(struct cancel *cancel)
{
    if (cancel == nullptr || !atomic_load_explicit(&cancel->is_set, memory_order_relaxed))
        return false;
    if (cancel->misses == 0)
        return true;
    cancel->misses--;
    return false;
}

#endif
