"""The client's credential, and when to renew it."""
import base64
import inspect
import json
import math
import time
from typing import Any, Awaitable, Callable

from ._values import Error

TokenSource = Callable[[str | None], str | Awaitable[str]]


def _read_claims(token: str) -> tuple[float, object]:
    """Returns the expiry and the user of a JWT."""
    try:
        claims = json.loads(base64.urlsafe_b64decode(token.split('.')[1] + '=='))
        return float(claims.get('exp', 0)), (claims['iss'], claims['sub'])
    except (LookupError, ValueError, TypeError, AttributeError):
        return 0, None


class Login:
    def __init__(self, source: str | TokenSource):
        self.source = None if isinstance(source, str) else source
        self.token = source.strip() if isinstance(source, str) else ''
        self.needed = bool(self.source)  # there is no token yet, or a node has refused it
        self.renew_at = self.expires = math.inf

    async def renew(self) -> None:
        """After a failure the old token stays, and the next renewal is due sooner."""
        assert self.source
        expires, user = _read_claims(self.token)
        try:
            result: Any = self.source(self.token or None)
            token = (await result if inspect.isawaitable(result) else result).strip()
            if self.token and _read_claims(token)[1] != user:  # a repeated call would run in the wrong name
                raise ValueError("it is another user's; connect again for that user")
            self.token, self.needed, expires = token, False, _read_claims(token)[0]
        except Exception as error:
            raise Error('DENIED', f'cannot get a token: {error}') from error
        finally:
            left = expires - time.time()
            self.expires = expires if left > 0 else math.inf  # this machine's clock may be wrong
            self.renew_at = self.expires - min(60, left / 3, left - 1) if left > 0 else math.inf

    def has_expired(self, error: Error, expires: float) -> bool:
        """Whether a new token would help. A node does not name the expiry when it refuses a request over 64 KiB, so then `expires` decides."""
        said = isinstance(error.data, dict) and error.data.get('credential') == 'expired'
        return bool(self.source) and error.code == 'DENIED' and not error.index and (said or time.time() >= expires)
