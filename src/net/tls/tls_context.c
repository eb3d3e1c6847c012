/* net/tls/tls_context.c - reads keys and certificates, and chooses which of them a connection shows. See net/tls/tls.h. */
#include "net/tls/tls_context.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "base/memory.h"
#include "net/tls/cluster_key.h"

enum { READ_BYTES = 64 * 1024 }; /* most encrypted bytes that are read at once: several records */

struct tls_context {
    size_t owners;
    SSL_CTX *ssl;
    struct cluster_key cluster;        /* count 0: no key was given */
    EVP_PKEY *own;                     /* the key of the certificates below */
    X509 *signed_by[CLUSTER_KEYS_MAX]; /* this node's certificates, by each of the cluster's keys */
    X509 *given;                       /* the certificate of a file; NULL: none */
    EVP_PKEY *given_key;
    STACK_OF(X509) * given_chain;
    int64_t ends;
    bool checks_host;
};

static enum status refuse(struct buffer *why, const char *path, const char *text)
{
    buffer_append_text(why, path);
    buffer_append_text(why, ": ");
    buffer_append_text(why, text);
    ERR_clear_error();
    return STATUS_INVALID;
}

static enum status read_file(const char *path, struct buffer *text, struct buffer *why)
{
    FILE *file = fopen(path, "re");
    if (file == NULL && errno == EACCES)
        return refuse(why, path, "Permission denied: the user who runs this must be able to read the file (chown)");
    if (file == NULL)
        return refuse(why, path, strerror(errno));
    const size_t got = fread(buffer_reserve(text, TLS_FILE_BYTES_MAX + 1), 1, TLS_FILE_BYTES_MAX + 1, file);
    const bool failed = ferror(file) != 0;
    const int error = errno;
    (void)fclose(file);
    text->size = got;
    if (failed)
        return refuse(why, path, strerror(error));
    return got > TLS_FILE_BYTES_MAX ? refuse(why, path, "it is too long for a file of keys or certificates")
                                    : STATUS_OK;
}

/* --- what is shown ---------------------------------------------------------------------------------------------------------- */

/* True if the other side says that it trusts this issuer. */
static bool is_trusted_there(const SSL *ssl, const X509 *issuer)
{
    const STACK_OF(X509_NAME) *names = SSL_get0_peer_CA_list(ssl);
    for (int i = 0; i < sk_X509_NAME_num(names); i++)
        if (X509_NAME_cmp(sk_X509_NAME_value(names, i), X509_get_subject_name(issuer)) == 0)
            return true;
    return false;
}

/* Members name the keys that they trust: they see a certificate by the newest of these. Others see the given one, or
 * one by the oldest key. So a new key can reach the nodes one after another. */
static int choose_certificate(SSL *ssl, void *argument)
{
    const struct tls_context *context = argument;
    for (size_t i = context->cluster.count; i-- > 0;)
        if (is_trusted_there(ssl, context->cluster.pairs[i].certificate))
            return SSL_use_cert_and_key(ssl, context->signed_by[i], context->own, NULL, 1);
    if (context->given != NULL)
        return SSL_use_cert_and_key(ssl, context->given, context->given_key, context->given_chain, 1);
    if (context->cluster.count > 0 && SSL_is_server(ssl))
        return SSL_use_cert_and_key(ssl, context->signed_by[0], context->own, NULL, 1);
    return 1;
}

static enum status read_cluster_key(struct tls_context *context, const struct tls_files *files, struct buffer *why)
{
    struct buffer text = {0};
    struct buffer problem = {0};
    enum status status = read_file(files->cluster_key, &text, why);
    if (status == STATUS_OK && cluster_key_read(buffer_slice(&text), &context->cluster, &problem) != STATUS_OK) {
        buffer_append_byte(&problem, 0);
        status = refuse(why, files->cluster_key, (const char *)problem.data);
    }
    if (text.size > 0)
        OPENSSL_cleanse(text.data, text.size);
    buffer_close(&text);
    buffer_close(&problem);
    if (status != STATUS_OK)
        return status;
    context->own = EVP_EC_gen("P-256");
    for (size_t i = 0; i < context->cluster.count; i++) {
        context->signed_by[i] = context->own != NULL ? cluster_key_sign(&context->cluster, i, context->own,
                                                                        files->names != NULL ? files->names : "")
                                                     : NULL;
        if (context->signed_by[i] == NULL)
            return refuse(why, files->cluster_key, "OpenSSL cannot sign with it");
    }
    return STATUS_OK;
}

/* --- certificates of files -------------------------------------------------------------------------------------------------- */

static int64_t end_of(const X509 *certificate)
{
    int days = 0;
    int seconds = 0;
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    const int known = ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notAfter(certificate));
    ASN1_TIME_free(epoch);
    return known == 1 ? (int64_t)days * 24 * 60 * 60 + seconds : INT64_MAX;
}

static const char no_certificate[] = "there is no certificate in it, or a certificate in it is damaged";

/* Reads all certificates of a text. NULL: there is none, or one is damaged. */
static STACK_OF(X509) * read_certificates(const struct buffer *text)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    BIO *in = BIO_new_mem_buf(text->data, (int)text->size);
    CHECK(list != NULL);
    CHECK(in != NULL);
    for (X509 *one = PEM_read_bio_X509(in, NULL, NULL, NULL); one != NULL;
         one = PEM_read_bio_X509(in, NULL, NULL, NULL))
        CHECK(sk_X509_push(list, one) > 0);
    BIO_free(in);
    const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    ERR_clear_error();
    if (at_end && sk_X509_num(list) > 0)
        return list;
    sk_X509_pop_free(list, X509_free);
    return NULL;
}

static enum status read_given(struct tls_context *context, const struct tls_files *files, struct buffer *why)
{
    struct buffer text = {0};
    enum status status = read_file(files->certificate, &text, why);
    if (status == STATUS_OK) {
        context->given_chain = read_certificates(&text);
        context->given = context->given_chain != NULL ? sk_X509_shift(context->given_chain) : NULL;
        if (context->given == NULL)
            status = refuse(why, files->certificate, no_certificate);
    }
    buffer_clear(&text);
    if (status == STATUS_OK)
        status = read_file(files->private_key, &text, why);
    if (status == STATUS_OK) {
        BIO *in = BIO_new_mem_buf(text.data, (int)text.size);
        CHECK(in != NULL);
        context->given_key = PEM_read_bio_PrivateKey(in, NULL, NULL, "");
        BIO_free(in);
        if (context->given_key == NULL)
            status = refuse(why, files->private_key, "there is no private key in it, or it needs a password");
        else if (X509_check_private_key(context->given, context->given_key) != 1)
            status = refuse(why, files->private_key, "this key does not belong to the certificate");
        else
            context->ends = end_of(context->given);
    }
    if (text.size > 0)
        OPENSSL_cleanse(text.data, text.size);
    buffer_close(&text);
    return status;
}

/* --- what is trusted -------------------------------------------------------------------------------------------------------- */

static void trust(struct tls_context *context, X509 *certificate)
{
    CHECK(X509_STORE_add_cert(SSL_CTX_get_cert_store(context->ssl), certificate) == 1);
    CHECK(SSL_CTX_add1_to_CA_list(context->ssl, certificate) == 1);
}

static enum status read_trusted(struct tls_context *context, const char *path, struct buffer *why)
{
    struct buffer text = {0};
    enum status status = read_file(path, &text, why);
    STACK_OF(X509) *list = status == STATUS_OK ? read_certificates(&text) : NULL;
    buffer_close(&text);
    if (status == STATUS_OK && list == NULL)
        return refuse(why, path, no_certificate);
    for (int i = 0; i < sk_X509_num(list); i++)
        trust(context, sk_X509_value(list, i));
    sk_X509_pop_free(list, X509_free);
    return status;
}

static SSL_CTX *new_ssl(struct tls_context *context)
{
    SSL_CTX *ssl = SSL_CTX_new(TLS_method());
    CHECK(ssl != NULL);
    CHECK(SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION) == 1);
    /* Resumed sessions would outlive a change of keys. */
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    CHECK(SSL_CTX_set_num_tickets(ssl, 0) == 1);
    SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(ssl, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(ssl, 1);
    SSL_CTX_set_default_read_buffer_len(ssl, READ_BYTES);
    SSL_CTX_set_cert_cb(ssl, choose_certificate, context);
    /* A node asks each client for a certificate, and takes those that have none. */
    SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    return ssl;
}

enum status tls_context_new(const struct tls_files *files, struct tls_context **made, struct buffer *why)
{
    struct tls_context *context = mem_zalloc(1, sizeof *context);
    context->owners = 1;
    context->ends = INT64_MAX;
    context->ssl = new_ssl(context);
    enum status status = STATUS_OK;
    if (files->cluster_key != NULL)
        status = read_cluster_key(context, files, why);
    if (status == STATUS_OK && files->certificate != NULL)
        status = read_given(context, files, why);
    if (status == STATUS_OK && files->trusted != NULL)
        status = read_trusted(context, files->trusted, why);
    if (status != STATUS_OK) {
        tls_context_free(context);
        return status;
    }
    CHECK(files->cluster_key == NULL || files->trusted == NULL);
    for (size_t i = 0; i < context->cluster.count; i++)
        trust(context, context->cluster.pairs[i].certificate);
    if (files->trusts_system)
        CHECK(SSL_CTX_set_default_verify_paths(context->ssl) == 1);
    else if (files->cluster_key == NULL && files->trusted == NULL)
        SSL_CTX_set_verify(context->ssl, SSL_VERIFY_NONE,
                           NULL); /* a node for which no certificate proves anything */
    context->checks_host = files->cluster_key == NULL;
    /* Members hold the key, whatever their clocks say. */
    if (files->cluster_key != NULL)
        CHECK(X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context->ssl), X509_V_FLAG_NO_CHECK_TIME) == 1);
    *made = context;
    return STATUS_OK;
}

void tls_context_free(struct tls_context *context)
{
    if (context == NULL || --context->owners > 0)
        return;
    for (size_t i = 0; i < CLUSTER_KEYS_MAX; i++)
        X509_free(context->signed_by[i]);
    EVP_PKEY_free(context->own);
    X509_free(context->given);
    EVP_PKEY_free(context->given_key);
    sk_X509_pop_free(context->given_chain, X509_free);
    cluster_key_free(&context->cluster);
    SSL_CTX_free(context->ssl);
    mem_free(context);
}

struct tls_context *tls_context_keep(struct tls_context *context)
{
    context->owners++;
    return context;
}

struct ssl_ctx_st *tls_context_ssl(struct tls_context *context)
{
    return context->ssl;
}

int64_t tls_context_ends(const struct tls_context *context)
{
    return context->ends;
}

bool tls_context_key(const struct tls_context *context, size_t at, char digits[TLS_KEY_DIGITS + 1])
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    if (at >= context->cluster.count)
        return false;
    CHECK(X509_digest(context->cluster.pairs[at].certificate, EVP_sha256(), hash, NULL) == 1);
    for (size_t i = 0; i < TLS_KEY_DIGITS / 2; i++)
        (void)snprintf(digits + 2 * i, 3, "%02x", hash[i]);
    return true;
}

void tls_context_expect(const struct tls_context *context, struct ssl_st *ssl, const char *host)
{
    uint8_t address[16];
    const bool is_address = inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
    if (!is_address)
        (void)SSL_set_tlsext_host_name(ssl, host);
    if (!context->checks_host)
        return;
    if (is_address)
        CHECK(X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1);
    else
        CHECK(SSL_set1_host(ssl, host) == 1);
}
