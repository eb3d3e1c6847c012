// A client of election.lua, for a page or Node:
//
//   campaign(connect(), 'scheduler', 'ada', (token, held) => {
//     const timer = setInterval(() => held.alive && console.log('ada leads with the token', token), 100)
//     held.signal.addEventListener('abort', () => clearInterval(timer))
//   })
/** @import { Client, Held } from '../src/web/client.js' */

/**
 * Stands as a candidate until the client is closed, and calls `lead` each time it is elected. It leads while `held.alive` is true.
 * @type {(db: Client, group: string, name: string, lead: (token: number, held: Held) => void) => Promise<void>}
 */
export const campaign = (db, group, name, lead) => db.whileHolding({
  acquire: () => db.call('election.enter', [group, name]),
  holder: ['election.leader', [group]],
  release: () => db.call('election.resign', [group]),
  repeat: true,
}, held => new Promise(resolve => {
  held.signal.addEventListener('abort', () => resolve(undefined))
  lead(held.token, held)
}))
