"""A client for tidelock. `connect` returns a blocking client, and `aio.connect` one for asyncio. See `tidelock help clients`."""
from . import aio
from ._blocking import Client, Stream, Worker, connect, connect_visitor
from ._hold import Held
from ._session import Session
from ._streams import Event
from ._values import Error
from ._worker import Task, TaskError

__all__ = ['Client', 'Error', 'Event', 'Held', 'Session', 'Stream', 'Task', 'TaskError', 'Worker', 'aio', 'connect', 'connect_visitor']
