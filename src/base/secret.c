/* base/secret.c - see base/secret.h. */
#include "base/secret.h"

#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include "base/platform.h"

enum status secret_draw(char text[SECRET_TEXT_BYTES])
{
    uint8_t bytes[SECRET_RANDOM_BYTES];
    if (getentropy(bytes, sizeof bytes) != 0)
        return STATUS_IO;
    int at = snprintf(text, SECRET_TEXT_BYTES, "tidelock_");
    for (size_t i = 0; i < sizeof bytes; i++)
        at += snprintf(text + at, 3, "%02x", bytes[i]);
    return STATUS_OK;
}
