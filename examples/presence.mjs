// The client of presence.lua, for a page or Node:
//
//   const db = connect(undefined, { guest: true })
//   db.presence.names.live(['lobby'], names => console.log(names))
//   stay(db, 'lobby', 'ada')

/**
 * Keeps a visitor in a room until the client is closed.
 * @type {(db: import('../src/web/client.js').Client, room: string, name: string) => Promise<void>}
 */
export async function stay(db, room, name) {
  while (db.state !== 'closed') {
    try {
      const session = await db.currentSession()
      await db.call('presence.join', [room, name])
      if (session.alive) await new Promise(resolve => session.signal.addEventListener('abort', resolve))
    } catch (/** @type {any} */ error) {
      if (!['NO_LEADER', 'BUSY', 'TIMEOUT', 'LOST', 'SESSION_EXPIRED', 'CLOSED'].includes(error.code)) throw error
    }
  }
}
