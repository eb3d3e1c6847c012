/* replica/shared/owner.h - marks the folder of replica/ that may write a part of struct replica.
 *
 * Every folder may read every part. The mark expands to nothing in a build. spec/replica_owners_spec.lua compiles each
 * folder once more with the marks of all other folders defined as `const`, so a write to a foreign part is a compile error.
 * In front of a pointer the mark protects the object that it points to. `top` stands for the files outside the folders.
 */
#ifndef REPLICA_SHARED_OWNER_H
#define REPLICA_SHARED_OWNER_H

#ifndef OWNED_BY
#define OWNED_BY(folder)
#endif

#endif
