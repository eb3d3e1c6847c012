/* net/tls/tls.c - see net/tls/tls.h. */
#include "net/tls/tls.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "net/tls/tls_context.h"

enum {
    WRITE_BYTES = 256 * 1024, /* most plain bytes that are encrypted at once */
    OUTPUT_KEEP_BYTES = 16 * 1024,
    RECORDS_AT_ONCE = 256, /* records that are read before others get their turn */
    /* Messages about keys on one connection. A change of keys takes two, and is due after some 2^24 records. It is 27 bytes
     * that cost 50 us, and OpenSSL takes one after the other without a pause. */
    KEY_MESSAGES_MAX = 1000,
    LOG_SECONDS = 60 /* between two log lines about failed handshakes of one kind */
};

struct tls {
    struct tls_context *context;
    SSL *ssl;
    int fd;
    int socket_error;     /* errno of the socket; 0: none */
    unsigned messages;    /* about keys, so far */
    bool established;     /* the handshake has succeeded */
    bool at_end;          /* the socket has no more input */
    bool has_input;       /* the last read did not tell all */
    struct buffer output; /* encrypted */
    size_t written;       /* bytes of `output` that were sent */
    char problem[160];
};

/* --- OpenSSL's way to the socket ------------------------------------------------------------------------------------- */

static int bio_write(BIO *bio, const char *bytes, int size)
{
    struct tls *tls = BIO_get_data(bio);
    buffer_append(&tls->output, bytes, (size_t)size);
    return size;
}

static int bio_read(BIO *bio, char *bytes, int size)
{
    struct tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    const ssize_t got = recv(tls->fd, bytes, (size_t)size, 0);
    if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
        BIO_set_retry_read(bio);
    else if (got < 0)
        tls->socket_error = errno;
    tls->at_end = got == 0;
    return (int)got;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    const struct tls *tls = BIO_get_data(bio);
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && tls->at_end);
}

/* Made once, and kept until the process ends. */
static BIO_METHOD *bio_method(void)
{
    static BIO_METHOD *method;
    if (method != NULL)
        return method;
    BIO_METHOD *made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "tidelock socket");
    CHECK(made != NULL);
    BIO_meth_set_write(made, bio_write);
    BIO_meth_set_read(made, bio_read);
    BIO_meth_set_ctrl(made, bio_control);
    method = made;
    return method;
}

/* OpenSSL calls it for each message about keys, in both directions. */
static void on_message(const SSL *ssl, int where, int result)
{
    struct tls *tls = SSL_get_app_data(ssl);
    (void)result;
    tls->established = tls->established || (where & SSL_CB_HANDSHAKE_DONE) != 0;
    if ((where & SSL_CB_LOOP) != 0 && ++tls->messages > KEY_MESSAGES_MAX)
        SSL_set_shutdown(tls->ssl, SSL_RECEIVED_SHUTDOWN); /* SSL_read ends */
}

/* --- life --------------------------------------------------------------------------------------------------------------- */

static struct tls *new_tls(struct tls_context *context, int fd)
{
    struct tls *tls = mem_zalloc(1, sizeof *tls);
    tls->context = tls_context_keep(context);
    tls->fd = fd;
    tls->ssl = SSL_new(tls_context_ssl(context));
    BIO *bio = BIO_new(bio_method());
    CHECK(tls->ssl != NULL);
    CHECK(bio != NULL);
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    CHECK(SSL_set_app_data(tls->ssl, tls) == 1);
    SSL_set_info_callback(tls->ssl, on_message);
    return tls;
}

struct tls *tls_accept(struct tls_context *context, int fd)
{
    struct tls *tls = new_tls(context, fd);
    SSL_set_accept_state(tls->ssl);
    return tls;
}

struct tls *tls_dial(struct tls_context *context, int fd, const char *host)
{
    struct tls *tls = new_tls(context, fd);
    SSL_set_connect_state(tls->ssl);
    tls_context_expect(context, tls->ssl, host);
    ERR_clear_error();
    (void)SSL_do_handshake(tls->ssl); /* a problem shows at the first read */
    (void)tls_flush(tls);
    return tls;
}

void tls_free(struct tls *tls)
{
    if (tls == NULL)
        return;
    SSL_free(tls->ssl);
    tls_context_free(tls->context);
    buffer_close(&tls->output);
    mem_free(tls);
}

/* --- problems ------------------------------------------------------------------------------------------------------------- */

static const char *about_certificate(long result)
{
    switch (result) {
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        return "the other side shows a certificate that this side does not trust: is it of another key?";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "the other side's certificate is for other names";
    default:
        return X509_verify_cert_error_string(result);
    }
}

static const char *sentence(const SSL *ssl, unsigned long error)
{
    const int reason = ERR_GET_REASON(error);
    if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED)
        return about_certificate(SSL_get_verify_result(ssl));
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST ||
        reason == SSL_R_PACKET_LENGTH_TOO_LONG)
        return "the other side does not speak TLS";
    if (reason == SSL_R_UNSUPPORTED_PROTOCOL || reason == SSL_R_TLSV1_ALERT_PROTOCOL_VERSION)
        return "the other side does not speak TLS 1.3";
    if (reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA || reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR)
        return "the other side does not trust this side's key or certificate";
    if (reason == SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE)
        return "the other side refuses this side's certificate: it must be valid for clients (clientAuth)";
    const char *text = ERR_reason_error_string(error);
    return text != NULL ? text : "TLS failed";
}

/* A client whose handshake fails gets only an alert, which a proxy reports as its own 502. Old versions of TLS have
 * their own rate limit, so that other failures cannot hide them. */
static void log_failed_handshake(const struct tls *tls, unsigned long error)
{
    static time_t due[2];
    const bool too_old = ERR_GET_REASON(error) == SSL_R_UNSUPPORTED_PROTOCOL;
    struct timespec now;
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    char peer[64] = "a client";
    if (clock_gettime(CLOCK_MONOTONIC, &now) != 0 || now.tv_sec < due[too_old])
        return;
    due[too_old] = now.tv_sec + LOG_SECONDS;
    if (getpeername(tls->fd, (struct sockaddr *)&address, &size) == 0)
        (void)getnameinfo((const struct sockaddr *)&address, size, peer, sizeof peer, NULL, 0, NI_NUMERICHOST);
    LOG(LOG_WARN, "net", "the TLS handshake with %s failed: %s; such failures are logged once a minute", peer,
        too_old
            ? "it offers only TLS 1.2 or older, and this node needs TLS 1.3 (nginx: proxy_ssl_protocols TLSv1.3)"
            : sentence(tls->ssl, error));
}

static ssize_t broken(struct tls *tls)
{
    const unsigned long error = ERR_peek_error();
    if (tls->problem[0] == 0 && error != 0 && SSL_is_server(tls->ssl) && !tls->established)
        log_failed_handshake(tls, error);
    if (tls->problem[0] == 0)
        (void)snprintf(tls->problem, sizeof tls->problem, "%s",
                       error != 0                         ? sentence(tls->ssl, error)
                       : tls->socket_error != 0           ? strerror(tls->socket_error)
                       : tls->messages > KEY_MESSAGES_MAX ? "the other side changes its keys without end"
                                                          : "the connection was cut off");
    ERR_clear_error();
    (void)tls_flush(tls); /* an alert tells the other side */
    errno = tls->socket_error != 0 ? tls->socket_error : EPROTO;
    return -1;
}

/* --- bytes ---------------------------------------------------------------------------------------------------------------- */

bool tls_flush(struct tls *tls)
{
    while (tls->written < tls->output.size) {
        const ssize_t put =
            send(tls->fd, tls->output.data + tls->written, tls->output.size - tls->written, MSG_NOSIGNAL);
        if (put < 0 && errno == EINTR)
            continue;
        if (put < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            return true;
        if (put < 0) {
            tls->socket_error = errno;
            return false;
        }
        tls->written += (size_t)put;
    }
    tls->written = 0;
    buffer_clear(&tls->output);
    if (tls->output.capacity > OUTPUT_KEEP_BYTES)
        buffer_close(&tls->output);
    return true;
}

size_t tls_pending(const struct tls *tls)
{
    return tls->output.size - tls->written;
}

ssize_t tls_read(struct tls *tls, void *bytes, size_t size)
{
    size_t total = 0;
    int got = 1;
    ERR_clear_error();
    for (int i = 0;
         i < RECORDS_AT_ONCE && total < size && got > 0 && (total == 0 || SSL_has_pending(tls->ssl) == 1); i++) {
        const size_t most = size - total < (size_t)INT32_MAX ? size - total : (size_t)INT32_MAX;
        got = SSL_read(tls->ssl, (uint8_t *)bytes + total, (int)most);
        if (got > 0)
            total += (size_t)got;
    }
    const int why = got > 0 ? SSL_ERROR_NONE : SSL_get_error(tls->ssl, got);
    const bool ended = why == SSL_ERROR_ZERO_RETURN && !tls_is_beginning(tls);
    const bool sound =
        tls->messages <= KEY_MESSAGES_MAX &&
        (why == SSL_ERROR_NONE || ended || why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE);
    /* An end, or a problem, behind these bytes shows at the next read: the socket may never be readable again. */
    tls->has_input = total > 0 && (ended || !sound || (got > 0 && SSL_has_pending(tls->ssl) == 1));
    if (!sound || !tls_flush(tls)) { /* answers of the handshake leave here */
        const ssize_t error = broken(tls);
        return total > 0 ? (ssize_t)total : error; /* the next call fails, too */
    }
    errno = EAGAIN;
    return total > 0 || ended ? (ssize_t)total : -1;
}

ssize_t tls_write(struct tls *tls, const void *bytes, size_t size)
{
    if (!tls_flush(tls))
        return broken(tls);
    if (tls_pending(tls) > 0) {
        errno = EAGAIN;
        return -1;
    }
    ERR_clear_error();
    const int put = SSL_write(tls->ssl, bytes, (int)(size < WRITE_BYTES ? size : WRITE_BYTES));
    const int why = put > 0 ? SSL_ERROR_NONE : SSL_get_error(tls->ssl, put);
    if (!tls_flush(tls) || (why != SSL_ERROR_NONE && why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE))
        return broken(tls);
    if (put > 0)
        return put;
    errno = EAGAIN;
    return -1;
}

bool tls_distrusts(const struct tls *tls)
{
    return SSL_get_verify_result(tls->ssl) != X509_V_OK;
}

bool tls_has_input(const struct tls *tls)
{
    return tls->has_input;
}

bool tls_is_beginning(const struct tls *tls)
{
    return !SSL_is_init_finished(tls->ssl);
}

bool tls_go_on(struct tls *tls)
{
    ERR_clear_error();
    const int done = SSL_do_handshake(tls->ssl);
    const int why = done == 1 ? SSL_ERROR_NONE : SSL_get_error(tls->ssl, done);
    if ((why == SSL_ERROR_NONE || why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE) && tls_flush(tls))
        return true;
    (void)broken(tls);
    return false;
}

void tls_finish(struct tls *tls)
{
    ERR_clear_error();
    if (!tls_is_beginning(tls) && (SSL_get_shutdown(tls->ssl) & SSL_SENT_SHUTDOWN) == 0)
        (void)SSL_shutdown(tls->ssl);
    ERR_clear_error();
    (void)tls_flush(tls);
}

bool tls_is_proven(const struct tls *tls)
{
    return !tls_is_beginning(tls) && SSL_get0_peer_certificate(tls->ssl) != NULL &&
           SSL_get_verify_result(tls->ssl) == X509_V_OK;
}

const char *tls_problem(const struct tls *tls)
{
    return tls->problem;
}
