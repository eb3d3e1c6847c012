/* spec/support/sim/builtin_deploys.h - versions of the simulator's own service that are deployed in a seed, and which of
 * them answered when.
 *
 * A version is the text of spec/fixtures/builtin_service.lua with another line VERSION. Good ones have a migrate that
 * does all in one entry or in many. Others have a migrate that fails at once or late; another timer, so they are
 * refused while timers of the old name wait; a version that does not grow; or were made against other code than the one
 * in force. All answers from one index on are of one version, as the deploys that were acknowledged say.
 */
#ifndef SPEC_SUPPORT_SIM_BUILTIN_DEPLOYS_H
#define SPEC_SUPPORT_SIM_BUILTIN_DEPLOYS_H

#include "tools/sim/cluster/world.h"

struct builtin_deploys;

struct builtin_deploys *builtin_deploys_new(void);
void builtin_deploys_free(struct builtin_deploys *deploys);

/* Appends the bundle of the service; `line` in place of its line VERSION, unless NULL. */
void builtin_deploys_bundle(const char *line, struct buffer *bundle);

/* Asks a node that is up to deploy the next version after the one in force there; `amount` says of which sort. */
void builtin_deploys_ask(struct builtin_deploys *deploys, struct replica_world *world, uint32_t node,
                         uint32_t amount);

/* A query for the version was answered at this index. */
void builtin_deploys_saw(struct builtin_deploys *deploys, uint64_t index, struct slice value);

/* False: `wrong` gets what is. */
bool builtin_deploys_fine(const struct builtin_deploys *deploys, const struct replica_world *world, char *wrong,
                          size_t size);

#endif
