/* base/openssl_exit.c - see base/openssl_exit.h. */
#include "base/openssl_exit.h"

#include <openssl/crypto.h>

bool openssl_exit_prepare(void (*stop)(void))
{
    return OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL) && OPENSSL_atexit(stop);
}

void openssl_exit_thread(void)
{
    OPENSSL_thread_stop();
}
