// Decides which cluster a client belongs to.
import { failure, host, now } from './common.js'
import { needsLookup } from './handshakes.js'
/** @import { Connection } from './connection.js' */
/** @import { Dialer } from './dialer.js' */

const NO_CLUSTER = '0000000000000000' // of a node that is starting, or whose cluster has not formed
const SURVEY_MIN_MS = 250, SURVEY_MAX_MS = 1000 // for the other addresses; between these, twice as long as the first one took

export class ClusterChoice {
  /** @type {Map<string, string>} the id with which each address has last answered */
  answers = new Map()
  isDev = false // the chosen cluster is one of `tidelock dev`

  /** @param {Dialer} dialer */
  constructor(dialer) {
    const pin = dialer.options.clusterId ?? host.process?.env?.TIDELOCK_CLUSTER_ID
    if (pin !== undefined && (typeof pin !== 'string' || !/^[0-9a-f]{16}$/i.test(pin) || pin === NO_CLUSTER))
      throw new TypeError('clusterId or TIDELOCK_CLUSTER_ID is not the id of a cluster: give the 16 hex digits from tidelock status')
    this.dialer = dialer
    this.isPinned = Boolean(pin)
    /** @type {string} empty until it is chosen */
    this.id = pin?.toLowerCase() ?? ''
  }

  /** @type {(connection: Connection, id: string, isDev?: boolean) => Promise<void>} closes the connection unless its node may be used */
  async admit(connection, id, isDev = false) {
    const { answers, dialer: { seeds, urls } } = this, old = this.id
    if (id === NO_CLUSTER) { // it may yet form another cluster
      if (old) connection.close('the node is starting, or its cluster has not formed')
      return
    }
    answers.set(connection.url, id)
    if (!old) {
      const count = (/** @type {string} */ one) => seeds.filter(url => answers.get(url) === one).length
      await this.survey(connection, () => [...answers.values()].some(one => count(one) > seeds.length / 2))
      const [first, second] = [...new Set(answers.values())].sort((a, b) => count(b) - count(a))
      if (count(first) > (second ? count(second) : 0)) this.id ||= first
    } else if (id !== old && !this.isPinned && this.isDev && isDev && seeds.includes(connection.url)) {
      // An open page continues in the cluster of a fresh `dev`. Only its addresses tell it from that of another project.
      const remains = () => [...answers.values()].includes(old)
      for (const url of urls) if (url !== connection.url) answers.delete(url)
      await this.survey(connection, remains)
      if (this.id === old && !remains() && seeds.every(url => answers.get(url) === id)) this.id = id
    }
    if (id !== this.id) connection.close('it is not a member of this cluster')
    else this.isDev = isDev
  }

  /** @type {(first: Connection, isDecided: () => boolean) => Promise<void>} asks the other addresses at once */
  async survey(first, isDecided) {
    if (isDecided()) return
    const { dialer } = this, others = dialer.urls.filter(url => url !== first.url)
    // The lookups of the other addresses may be as slow as that of the first.
    const lookupsMs = !first.ready && needsLookup(first.url) ? 2 * (now() - first.dialedAt) : 0
    const wait = Math.max(lookupsMs, Math.min(Math.max(SURVEY_MIN_MS, 2 * (now() - first.openedAt)), SURVEY_MAX_MS))
    first.silence &&= { since: now() + wait, ticks: 0 } // its node has nothing to answer meanwhile
    let left = others.length
    /** @type {Connection[]} */
    const connections = []
    await new Promise(resolve => {
      dialer.engine.pause(left && wait).then(resolve)
      for (const url of others) connections.push(dialer.open(url, () => { if (--left === 0 || isDecided()) resolve(0) }, async connection => {
        const id = await clusterOf(connection)
        if (id !== NO_CLUSTER) this.answers.set(url, id)
        connection.close('it has answered')
      }))
    })
    for (const connection of connections) connection.close('it is too late')
  }

  // Returns WRONG_CLUSTER if only nodes of other clusters answer.
  refusal() {
    if (this.answers.size === 0 || [...this.answers.values()].includes(this.id)) return undefined
    const found = [...this.answers].map(([url, id]) => `${url} is in cluster ${id}`).join(', ')
    return failure('WRONG_CLUSTER', this.id
      ? `no node of cluster ${this.id} answers: ${found}; check the addresses and the pin, or connect again if the cluster was replaced`
      : `no cluster has most of the addresses: ${found}; correct the addresses or set clusterId, and connect again`)
  }

  // True if waiting for an address that does not answer is useless.
  isRefused() {
    return !this.id || this.dialer.urls.every(url => this.answers.has(url))
  }
}

/** @type {(connection: Connection) => Promise<string>} A node that needs a credential names its cluster in the refusal. */
export const clusterOf = connection => connection.ask('tidelock.ping').then(pong => pong.cluster, error => {
  if (!error.data?.cluster) throw error
  return error.data.cluster
})
