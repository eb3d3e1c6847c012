"""A client for tidelock. `connect` returns a blocking client, and `aio.connect` one for asyncio. See `tidelock help clients`."""
from . import aio
from ._blocking import Client, Stream, connect
from ._streams import Event
from ._values import Error

__all__ = ['Client', 'Error', 'Event', 'Stream', 'aio', 'connect']
