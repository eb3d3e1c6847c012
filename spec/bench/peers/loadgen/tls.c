/* spec/bench/peers/loadgen/tls.c - TLS 1.3, with OpenSSL. One handshake a connection; nothing is resumed. */
#include <errno.h>
#include <string.h>

#include <openssl/ssl.h>

#include "loadgen.h"

static SSL_CTX *make_context(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context == NULL || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1)
        die("no TLS 1.3");
    if (SSL_CTX_load_verify_file(context, options.trusted) != 1)
        die("-T: no certificates in this file");
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context, 1); /* one system call for a record, not two */
    return context;
}

void tls_begin(struct connection *connection)
{
    static SSL_CTX *context;
    if (context == NULL)
        context = make_context();
    SSL_free(connection->tls); /* of a connection before this one */
    connection->tls = SSL_new(context);
    if (connection->tls == NULL || SSL_set_fd(connection->tls, connection->fd) != 1)
        die("OpenSSL cannot begin");
    if (SSL_connect(connection->tls) != 1)
        die("TLS: the peer does not speak it, or its certificate is not trusted");
}

/* Judges a call that gave no bytes. Returns 0 at the end; -1 else, as errno says. */
static ssize_t nothing(struct connection *connection, int result)
{
    int why = SSL_get_error(connection->tls, result);
    errno = why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE ? EAGAIN : EPROTO;
    return why == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

ssize_t tls_read(struct connection *connection, void *bytes, size_t size)
{
    size_t total = 0;
    int got = 0;
    do {
        got = SSL_read(connection->tls, (uint8_t *)bytes + total, (int)(size - total));
        total += got > 0 ? (size_t)got : 0;
    } while (got > 0 && total < size && SSL_has_pending(connection->tls) == 1);
    return total > 0 ? (ssize_t)total : nothing(connection, got);
}

ssize_t tls_write(struct connection *connection, const void *bytes, size_t size)
{
    int put = SSL_write(connection->tls, bytes, (int)size);
    return put > 0 ? put : nothing(connection, put);
}
