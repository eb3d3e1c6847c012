// Draws the clusters of a scene side by side. Each has a view: a figure with a picture, and handlers that name the cluster.
import { make, setText } from './dom.js'
import { textOf } from './scene.js'

/** @typedef {import('./scene.js').Scene} Scene */
/** @typedef {import('./picture.js').Handlers} Handlers */
/**
 * @typedef {object} View
 * @property {HTMLElement} box
 * @property {HTMLElement} title
 * @property {HTMLElement} figure
 * @property {string} prefix
 * @property {Handlers} [on]
 * @property {import('./stage.js').Stage} picture from the first showPicture on
 * @property {string} [shape] the zones and layout for which the picture was made
 */

/** Returns what the ids of a cluster's elements begin with. @param {number} cluster */
export const prefixOf = cluster => cluster > 1 ? `cluster-${cluster}-` : ''

export class Clusters {
  /** @type {View[]} */ views = []

  /** @param {HTMLElement} root @param {Handlers} [on] */
  constructor(root, on) {
    this.root = root
    this.on = on
  }

  /** @param {number} cluster @returns {View} */
  addView(cluster) {
    const title = make('h3'), figure = make('div'), box = make('div', { class: 'cluster' }, title, figure), { on } = this
    this.root.append(box)
    return /** @type {View} */ ({ box, title, figure, prefix: prefixOf(cluster),
      on: on && { node: (id, byKey) => on.node(id, byKey, cluster), link: (a, b) => on.link(a, b, cluster) } })
  }

  /** @param {Scene} scene @param {(scene: Scene, view: View) => void} showPicture */
  show({ clusters, active }, showPicture) {
    for (const { box } of this.views.splice(clusters.length)) box.remove()
    while (this.views.length < clusters.length) this.views.push(this.addView(this.views.length + 1))
    clusters.forEach((one, i) => {
      const view = this.views[i]
      view.box.classList.toggle('active', one === active)
      setText(view.title, textOf(one.cluster?.title ?? ''))
      if (one.nodes.length > 0) showPicture(one, view)
    })
  }
}
