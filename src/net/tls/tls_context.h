/* net/tls/tls_context.h - what net/tls/tls.c needs of a context. */
#ifndef NET_TLS_TLS_CONTEXT_H
#define NET_TLS_TLS_CONTEXT_H

#include "net/tls/tls.h"

struct ssl_ctx_st;
struct ssl_st;

/* Borrowed. */
struct ssl_ctx_st *tls_context_ssl(struct tls_context *context);

/* Has the side that dials check that the certificate is for `host`, if the context asks for it. */
void tls_context_expect(const struct tls_context *context, struct ssl_st *ssl, const char *host);

#endif
