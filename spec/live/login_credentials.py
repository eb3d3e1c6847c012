"""Makes keys and credentials with PyJWT for login_spec.lua, as files in the directory that the argument names."""
import base64
import hashlib
import hmac
import json
import pathlib
import sys
import time
from typing import Any, Dict, Optional

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

folder = pathlib.Path(sys.argv[1])
keys: Dict[str, Any] = {'rsa': rsa.generate_private_key(65537, 2048), 'ec': ec.generate_private_key(ec.SECP256R1()),
                        'old': ec.generate_private_key(ec.SECP256R1())}


def write_keys(name: str, *kids: str) -> None:
    writers: Dict[bool, Any] = {True: jwt.algorithms.RSAAlgorithm, False: jwt.algorithms.ECAlgorithm}
    jwks = [dict(json.loads(writers[kid == 'rsa'].to_jwk(keys[kid].public_key())), kid=kid) for kid in kids]
    (folder / name).write_text(json.dumps({'keys': jwks}))


def mint(name: str, key: Any = keys['ec'], alg: str = 'ES256', header: Optional[Dict[str, Any]] = None,
         **claims: Any) -> str:
    payload = {'iss': 'https://pyjwt.example', 'aud': 'shop', 'sub': 'ann', 'exp': time.time() + 3600, **claims}
    present = {claim: value for claim, value in payload.items() if value is not None}
    token = str(jwt.encode(present, key, alg, {'kid': 'ec', **(header or {})}))
    (folder / name).write_text(token)
    return token


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip('=')


write_keys('all.json', 'rsa', 'ec', 'old')
write_keys('new.json', 'rsa', 'ec')
good = mint('es256', email='ann@example.com', realm={'roles': ['staff']}, phone='unchosen').split('.')
mint('rs256', keys['rsa'], 'RS256', {'kid': 'rsa'}, aud=['other', 'shop'], nbf=time.time() + 5)
mint('old', keys['old'], header={'kid': 'old'})
mint('expired', exp=time.time() - 1)
mint('endless', exp=None)
mint('early', nbf=time.time() + 3000)
mint('audience', aud='other')
mint('no_audience', aud=None)
mint('issuer', iss='https://pyjwt.example/')
mint('guest', iss='guest', aud='tidelock')
mint('no_subject', sub=None)
mint('long_subject', sub='x' * 400)
mint('newline', sub='a\nb')
mint('large_claims', email='x' * 1024)
mint('large', phone='x' * 16384)
mint('crit', header={'crit': ['exp']})
mint('unsigned', None, 'none')
mint('other_key', keys['old'])
mint('rs256_for_ec', keys['rsa'], 'RS256')
mint('ps256', keys['rsa'], 'PS256', {'kid': 'rsa'})
(folder / 'altered').write_text('.'.join([good[0], mint('bob', sub='bob').split('.')[1], good[2]]))
(folder / 'zeros').write_text('.'.join([good[0], good[1], encode(bytes(64))]))
(folder / 'padded').write_text('.'.join(good) + '==')
# PyJWT refuses to use a public key as an HMAC secret.
public = keys['rsa'].public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
text = encode(b'{"alg":"HS256","kid":"rsa"}') + '.' + good[1]
(folder / 'hs256').write_text(text + '.' + encode(hmac.new(public, text.encode(), hashlib.sha256).digest()))
