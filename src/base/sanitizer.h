/* base/sanitizer.h - whether AddressSanitizer watches this build. Code that reuses memory frees it then, so that a use
 * after that is detected. */
#ifndef BASE_SANITIZER_H
#define BASE_SANITIZER_H

#define ADDRESS_SANITIZER __has_feature(address_sanitizer)

#endif
