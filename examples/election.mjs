// A client of election.lua, for a page or Node:
//
//   campaign(connect(), 'scheduler', 'ada', (token, session) => {
//     const timer = setInterval(() => session.alive && console.log('ada leads with the token', token), 100)
//     session.signal.addEventListener('abort', () => clearInterval(timer))
//   })
/** @import { Client, HeldSession } from '../src/web/client.js' */

/**
 * Stands as a candidate until the client is closed, and calls `lead` each time it is elected. It leads while `session.alive` is true.
 * @type {(db: Client, group: string, name: string, lead: (token: number, session: HeldSession) => void) => Promise<void>}
 */
export async function campaign(db, group, name, lead) {
  while (db.state !== 'closed') {
    try {
      const session = await db.currentSession()
      const token = await db.call('election.enter', [group, name])
      if (!session.alive) continue
      await new Promise((resolve, reject) => {
        const stop = db.live('election.leader', [group], leader => {
          if (leader?.token !== token || !session.alive) return
          stop()
          lead(token, session)
        }, reject)
        session.signal.addEventListener('abort', () => resolve(stop()))
      })
    } catch (/** @type {any} */ error) {
      if (!['NO_LEADER', 'BUSY', 'TIMEOUT', 'LOST', 'SESSION_EXPIRED', 'CLOSED'].includes(error.code)) throw error
    }
  }
}
