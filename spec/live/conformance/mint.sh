#!/bin/sh
# mint.sh KEY SUBJECT SECONDS [late]: prints a login of the issuer in spec/support/users.lua, and appends "NOW EXPIRY" to KEY.SUBJECT.
# A late provider hands out the same credential until it has expired.
encode() { openssl base64 -A | tr '+/' '-_' | tr -d =; }
now=$(date +%s)
expiry=$((now + $3))
[ "$4" != late ] || expiry=$((expiry - now % $3))
echo "$now $expiry" >> "$1.$2"
text=eyJhbGciOiJSUzI1NiIsImtpZCI6InNwZWMifQ.$(printf '{"iss":"https://login.example","aud":"shop","sub":"%s","exp":%d}' "$2" $expiry | encode)
echo "$text.$(printf %s "$text" | openssl dgst -sha256 -sign "$1" | encode)"
