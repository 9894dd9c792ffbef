// @ts-check
// The dialogs that replace a pool or a node.
import { press } from './parts.js'
import { path } from './api.js'
import { and, bytes, count, shell } from './format.js'
import { sure } from './form.js'

/** @typedef {{id: string, path: string}} Pool */
/** @typedef {{id: string, name: string, role: string, state: string, draining?: boolean}} Node */
/** @typedef {{done: boolean, left: number, copying?: number, bytes_left?: number, obstacles?: string[], stays?: string[], unreadable?: string[]}} Progress */
/** @typedef {Record<string, string>} Values */

const keepOpen = 'This dialog shows the progress, and closes when all is done. If you close it, begin the same replacement again later: it goes on where it was.'

/**
 * progress says how far a replacement is, and has its form sent again in a moment, as long as the form is shown. It
 * returns nothing when the replacement is done.
 * @param {string} key
 * @param {Progress} a
 */
function progress(key, a) {
  if (a.done) return ''
  if (a.stays && a.left <= a.stays.length && !a.copying) return `No other node has room for ${and(a.stays)}. Add a node, and try again.`
  const form = /** @type {HTMLFormElement | null} */ (document.querySelector(`dialog form[data-keep="${key}"]`))
  setTimeout(() => form?.isConnected && form.requestSubmit(), 2000)
  return [`${count(a.left, 'replica')} left, ${a.copying ?? 0} being copied${a.bytes_left ? `, ${bytes(a.bytes_left)} to go` : ''}.`,
    ...a.unreadable ? [`The last copy of ${and(a.unreadable)} is there, and cannot be read.`] : [],
    ...(a.obstacles ?? []).map(why => `It waits: ${why}.`)].join(' ')
}

/** @param {() => void} onclick */
const button = onclick => press('Replace…', onclick, false, 'admin')

/**
 * replacePool is the button that replaces a pool by a new disk.
 * @param {Node} n
 * @param {Pool} p
 */
export const replacePool = (n, p) => n.state !== 'alive' ? '' : button(() => sure(`Replace ${p.path} on ${n.name}`,
  ['All replicas of this pool are made on the new disk, with their snapshots. Then this pool is removed. Hosts can use the volumes meanwhile.', keepOpen], {
    key: 'replace-pool', button: 'Replace', danger: false,
    fields: [{ name: 'by', label: 'New disk or directory', check: (/** @type {string} */ x) => x.startsWith('/') ? '' : 'Type the whole path, such as /srv/pool2.',
      hint: `A whole disk without data, an empty directory on a disk of its own, or another pool of ${n.name}` }],
    send: (/** @type {Values} */ f) => ({ path: path('nodes', n.name, 'replace-pool'), body: { pool: p.path, by: f.by } }),
    cli: (/** @type {Values} */ f) => `pmsapp pool replace ${shell(n.name)} ${shell(p.path)} ${shell(f.by || 'NEW')}`,
    left: (/** @type {Progress} */ a) => progress('replace-pool', a),
  }))

/**
 * replaceNode is the button that replaces a node that is away by another one with its role.
 * @param {Node[]} all
 * @param {Node} n
 */
export function replaceNode(all, n) {
  const others = all.filter(x => x.id !== n.id && x.role === n.role && x.state === 'alive' && !x.draining)
  return !others.length ? '' : button(() => sure(`Replace ${n.name}`,
    [`All replicas of ${n.name} are made on the other node, with their snapshots. Then ${n.name} is removed from the cluster, for good.`, keepOpen], {
      key: 'replace-node', button: 'Replace',
      fields: [{ name: 'by', label: 'New node', type: 'select', options: others.map(x => [x.name, x.name]) }],
      send: (/** @type {Values} */ f) => ({ path: path('nodes', n.name, 'replace'), body: { by: f.by, remove: true } }),
      cli: (/** @type {Values} */ f) => `pmsapp node replace ${shell(n.name)} ${shell(f.by)}`,
      left: (/** @type {Progress} */ a) => progress('replace-node', a),
    }))
}
