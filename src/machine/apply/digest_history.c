/* machine/apply/digest_history.c - see machine/apply/digest_history.h. */
#include "machine/apply/digest_history.h"

#include "machine/machine.h"

void digest_history_add(struct digests *digests, raft_index index, struct hash128 digest)
{
    const struct digest_history_slot slot = {.index = index, .digest = digest};
    digests->recent[index % DIGESTS_KEPT] = slot;
    if (index % MACHINE_DIGEST_STEP == 0)
        digests->steps[index / MACHINE_DIGEST_STEP % DIGESTS_KEPT] = slot;
}

bool digest_history_find(const struct digests *digests, raft_index index, struct hash128 *digest)
{
    const struct digest_history_slot *slot = &digests->recent[index % DIGESTS_KEPT];
    if (slot->index != index && index % MACHINE_DIGEST_STEP == 0)
        slot = &digests->steps[index / MACHINE_DIGEST_STEP % DIGESTS_KEPT];
    if (index == 0 || slot->index != index)
        return false;
    *digest = slot->digest;
    return true;
}

raft_index machine_digest_expiry(raft_index index)
{
    return index + (raft_index)DIGESTS_KEPT * (index % MACHINE_DIGEST_STEP == 0 ? MACHINE_DIGEST_STEP : 1);
}
