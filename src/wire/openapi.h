/* wire/openapi.h - describes services as OpenAPI 3.1, so that programs can make a client in any language. */
#ifndef WIRE_OPENAPI_H
#define WIRE_OPENAPI_H

#include "base/slice.h"

struct openapi_service {
    const char *mount;
    struct buffer interface; /* what tidelock.code says of the mount (lua/help/protocol.md) */
};

/* Appends the document as JSON. If two operations would get the same id, the one of the earlier service keeps it. */
void openapi_write(struct buffer *out, const char *version, const struct openapi_service *services, size_t count);

#endif
