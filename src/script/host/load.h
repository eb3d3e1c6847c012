/* script/host/load.h - runs the top level of a service, a snapshot format or a policy. Deploys, restarts and tools all load here. */
#ifndef SCRIPT_HOST_LOAD_H
#define SCRIPT_HOST_LOAD_H

#include "script/host/vm.h"
#include "script/module/bundle.h"

enum load_mode {
    LOAD_NEW, /* decides whether the module is accepted, and charges it like a command */
    LOAD_UNCHARGED, /* the same limits at the prices of runtime 1, where a released runtime has the outcome in its state */
    LOAD_ACCEPTED /* must succeed, so it allows whatever the other two can overlook */
};

struct load {
    struct slice bundle;
    enum load_mode mode;
    /* Reads the module at the top, protected and under the same budget. False: it has refused the module in `why`. */
    bool (*take)(struct lua_State *L, const struct load *load);
    void *context;
    enum bundle_kind
        *kind; /* if not NULL, gets the kind of the module, which is then neither validated nor taken */
    enum module_holds holds; /* for `take` */
    struct buffer *why;
    bool taken;
};

/* Loads by the rules of `vm`. OK; INVALID; NO_SPACE: this node lacks the memory, or vm_why names another local cause. */
enum status load_module(struct vm *vm, struct load *load) MUST_USE;

typedef enum status load_attempt(void *context, uint64_t rules, enum dialect dialect);

/* An accepted module may need the rules that accepted it. Calls `attempt` with these rules, and with older ones for as long as it
 * returns INVALID. Of the refusals that it appends to `why`, the first is kept. */
enum status load_with_fallback(uint64_t rules, enum dialect dialect, load_attempt *attempt, void *context,
                               struct buffer *why) MUST_USE;

#endif
