"""Checks the values of options; Python itself refuses unknown ones."""
import numbers
import os
import ssl
from typing import Any, Callable

from ._values import Error

ABSENT: Any = object()  # a default that differs from None, which may be a visitor's missing token

KINDS: dict[str, tuple[str, Callable[[Any], bool]]] = {
    'bool': ('True or False', lambda value: isinstance(value, bool)),
    'bytes': ('bytes', lambda value: isinstance(value, (bytes, bytearray, memoryview))),
    'ca': ('a path or an SSLContext', lambda value: isinstance(value, (str, os.PathLike, ssl.SSLContext)) and value != ''),
    'function': ('a function', callable),
    'int': ('an int', lambda value: isinstance(value, int) and not isinstance(value, bool)),
    'None': ('None', lambda value: value is None),
    'read': ("'linearizable', 'lease' or 'stale'", lambda value: value in ('linearizable', 'lease', 'stale')),
    'seconds': ('a positive number of seconds', lambda value: isinstance(value, numbers.Real) and value is not True and float(value) > 0),
    'str': ('a str', lambda value: isinstance(value, str)),
}

OPTIONS = {
    'connect': {'token': 'str|function', 'ca': 'ca|None', 'timeout': 'seconds', 'discover': 'bool', 'session_ttl': 'seconds',
                'on_state': 'function|None', 'on_session_lost': 'function|None', 'cluster_id': 'str|None', 'insecure': 'bool'},
    'call': {'timeout': 'seconds|None', 'read': 'read|None', 'traceparent': 'str|None'},
    'watch': {'prefix': 'str|bytes|None', 'after': 'str|None'},
    'work': {'concurrency': 'int', 'on_error': 'function|None'},
    'while_holding': {'ticket': 'bool', 'timeout': 'seconds|None'},
    'TaskError': {'definite': 'bool', 'retry': 'bool'},
}


def visitor_token(token: object, options: dict[str, Any]) -> str:
    if isinstance(options.get('ca'), ssl.SSLContext):
        raise TypeError("an SSLContext could show a client certificate for the visitor: pass a file or 'system' as ca")
    if not isinstance(token, str) or not token.strip():
        raise Error('DENIED', 'the visitor has no token: pass its credential as a str, or ask the visitor to log in')
    return token


def variable(name: str) -> str | None:
    """An empty variable is an error, because it usually comes from a script that has lost the value."""
    value = os.environ.get(name)
    if value is not None and not value.strip():
        raise ValueError(f'{name} is empty; give it a value, or unset it')
    return value


def check_options(function: str, **given: object) -> None:
    for option, kinds in OPTIONS[function].items():
        if given[option] is None and kinds.endswith('|None'):  # most options of most calls
            continue
        if not any(KINDS[kind][1](given[option]) for kind in kinds.split('|')):
            raise TypeError(f'{function}: {option} must be ' + ' or '.join(KINDS[kind][0] for kind in kinds.split('|')))
