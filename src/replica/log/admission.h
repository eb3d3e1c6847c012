/* replica/log/admission.h - whether a command may enter the log. Private to replica/. */
#ifndef REPLICA_LOG_ADMISSION_H
#define REPLICA_LOG_ADMISSION_H

#include "replica/replica.h"

struct pending;

/* False: the request has ended with BUSY, because disks are full or behind, or the machine is. */
bool log_takes(struct replica *replica, struct pending *request);

/* False: a request that may be what helps has ended with BUSY, because the log cannot grow at all. */
bool log_takes_urgent(struct replica *replica, struct pending *request);

#endif
