/* base/descriptor.h - descriptors that a forked child must not keep.
 *
 * A lock, a port or a connection lasts until every copy of its descriptor is closed. O_CLOEXEC does not help if the child runs
 * no other program, as in a pool of workers.
 */
#ifndef BASE_DESCRIPTOR_H
#define BASE_DESCRIPTOR_H

/* From now on, fork closes the private descriptors in the child. Call it once. */
void descriptor_watch_forks(void);

/* Returns a number that differs between a process and the children that it forks after descriptor_watch_forks. */
unsigned descriptor_generation(void);

/* Makes `fd` private. Only descriptor_close may then close it. */
void descriptor_make_private(int fd);
void descriptor_close(int fd);

#endif
