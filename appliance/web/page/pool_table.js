// @ts-check
// The table of disks and pools, and what can be done to a pool.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and, bytes, count, shell } from './format.js'
import { badge, bar, hintLine, poolLink, press, table } from './parts.js'
import { may } from './roles.js'
import { asks, sure } from './form.js'
import { rowActions } from './menu.js'
import { card } from './widgets.js'
import { health, model, unknowns, use } from './disk_info.js'
import { opens } from './guide_links.js'
import { fetchPlan, planBlock } from './evacuation_plan.js'
import { changePoolClass } from './pool_classes.js'
import { changePoolBounds } from './pool_bounds.js'
import { poolFault, withWarnings } from './status_colors.js'
import { poolTitle } from './pool_titles.js'

/** @import { Disks, Emptying, Node, NodeDisk, Place, Pool, Status, Trashed } from '../api_types.js' */

/** @type {() => Partial<Disks>} */
const knownDisks = () => want('/v1/disks') ?? {}

/** @type {(n: Node, p: Pool) => NodeDisk[]} */
export const disksBelow = (n, p) => knownDisks().disks?.filter(d => d.node === n.name && d.pools?.includes(p.path)) ?? []

/**
 * poolTable has a row for each pool of some nodes with the disks below it, and then one for each other disk.
 * @type {(s: Status, nodes: Node[]) => any}
 */
export function poolTable(s, nodes) {
  const isShown = (/** @type {string} */ name) => nodes === s.nodes || nodes.some(n => n.name === name)
  const answer = knownDisks()
  const disks = answer.disks?.filter(d => isShown(d.node)) ?? []
  const pooled = nodes.flatMap(n => n.pools.flatMap(p => disksBelow(n, p)))
  const rows = [...nodes.flatMap(n => n.pools.map(p => poolRow(s, n, p))), ...disks.filter(d => !pooled.includes(d)).map(diskRow)]

  return card('Disks and pools', { key: 'pools', icon: 'disk' },
    table('Disks and pools', ['Disk', 'Class', 'State', 'Health', 'Space', 'Full in', ''], rows,
      'There is no pool. A pool is a disk, or a directory on a disk of its own, that stores volumes.'),
    unknowns({ ...answer, disks, silent: answer.silent?.filter(isShown), unwatched: answer.unwatched?.filter(x => isShown(x.node)) }))
}

/** @type {(s: Status, n: Node, p: Pool) => object} */
function poolRow(s, n, p) {
  const disks = disksBelow(n, p)
  const hasClasses = s.nodes.some(x => x.pools.some(other => other.class !== p.class))
  const growth = p.promised > p.size && hintLine(`Its volumes may grow to ${bytes(p.promised)}.`)

  return { key: p.id, cells: [
    [disks.length ? `${and(disks.map(d => d.name))} of ${n.name}` : n.name, disks.map(model), h('div', {}, poolLink(n, p))],
    hasClasses && p.class, poolState(s, n, p), disks.map(health), p.size > 0 ? [filled(n, p), growth] : 'unknown', fullIn(p),
    may('POST /v1/nodes/{name}/replace-pool') && rowActions(`${p.path} of ${n.name}`, Object.values(poolActions(s, n, p)))] }
}

/** @param {NodeDisk} d */
const diskRow = d => ({ key: `${d.node} ${d.name}`, cells: [[`${d.name} of ${d.node}`, model(d)], '', use(d), health(d), bytes(d.size), '', ''] })

/**
 * poolActions has what can be done to a pool. While it is being replaced, the replacement decides what happens to it.
 * @type {(s: Status, n: Node, p: Pool) => {toolbar: any[], menu: any[]}}
 */
export function poolActions(s, n, p) {
  const choices = { node: n.name, pool: p.path }
  const isReplaced = s.alerts?.some(a => a.arguments?.replaced && a.subject?.node === n.name && a.subject.name === p.path)
  if (isReplaced) return { toolbar: [opens('Show the progress', 'replace-disk', choices)], menu: [] }

  return {
    toolbar: [remove(s, n, p), n.state === 'alive' && [opens('Replace…', 'replace-disk', choices), opens('Free up space…', 'make-room', choices)]],
    menu: [p.draining ? stopEvacuation(n, p) : evacuate(n, p), changePoolClass(n.name, p), changePoolBounds(n.name, p)],
  }
}

/**
 * isIn returns a function that tells whether a replica is in a pool.
 * @type {(n: Node, p: Pool) => (r: Place) => boolean}
 */
export const isIn = (n, p) => r => r.node === n.name && r.pool === p.path

/**
 * left counts the replicas of a pool, with former ones whose data is still there.
 * @type {(s: Status, n: Node, p: Pool) => number}
 */
const left = (s, n, p) => s.volumes.flatMap(v => [...v.replicas, ...v.gone ?? []]).filter(isIn(n, p)).length

/**
 * trashed names the volumes in the trash that have data in a pool.
 * @type {(n: Node, p: Pool) => string}
 */
function trashed(n, p) {
  /** @type {Trashed[] | null} */
  const list = want('/v1/trash')
  const names = (Array.isArray(list) ? list : []).filter(t => t.replicas?.some(isIn(n, p))).map(t => t.name), more = names.length - 8
  return names.length ? and(more > 1 ? [...names.slice(0, 8), `${more} more`] : names) : p.trash ? bytes(p.trash) : ''
}

/**
 * evacuate moves the replicas of a pool to other nodes.
 * @type {(n: Node, p: Pool) => any}
 */
function evacuate(n, p) {
  const trash = trashed(n, p)
  const ask = async () => sure(`Evacuate ${poolTitle(p)} of ${n.name}`, [
    planBlock(await fetchPlan(n.name, { pool: p.id }), plan => [plan.evacuation, plan.stays ? '' : plan.access]),
    'Do not take the disk out before this page shows the pool as empty, and you have removed the pool.',
    trash && `Volumes in the trash move, too, if there is space: ${trash}.`].filter(Boolean), {
    key: `empty-${p.id}`, button: 'Evacuate', danger: false,
    send: () => ({ path: path('nodes', n.name, 'drain'), body: { pool: p.path, cancel: false } }), cli: () => `pmsapp pool evacuate ${shell(n.name)} ${shell(p.path)}` })

  return press('Evacuate…', ask, false, 'POST /v1/nodes/{name}/drain')
}

/** @type {(n: Node, p: Pool) => any} */
const stopEvacuation = (n, p) => asks({ text: 'Stop evacuation', key: `empty-${p.id}`, danger: false,
  title: `Stop the evacuation of ${poolTitle(p)} of ${n.name}`, says: 'Replicas that have not moved yet stay in this pool.',
  change: { path: path('nodes', n.name, 'drain'), body: { pool: p.path, cancel: true } }, cli: `pmsapp pool evacuate ${shell(n.name)} ${shell(p.path)} --cancel` })

/**
 * unknown counts the replicas that are in a pool, and not in the catalog: it was restored from an older backup.
 * @type {(p: Pool) => string}
 */
const unknown = p => p.unknown_replicas ? `${count(p.unknown_replicas, 'replica')} that the catalog does not know` : ''

/**
 * remove lets a node do without an empty pool.
 * @type {(s: Status, n: Node, p: Pool) => any}
 */
const remove = (s, n, p) => !p.draining || left(s, n, p) || unknown(p) ? '' : asks({ text: 'Remove', key: `remove-${p.id}`, danger: false,
  title: `Remove ${poolTitle(p)} from ${n.name}`, says: 'The node then does not use this pool, and you can take its disk out. If the node\'s configuration file names the pool, delete it there, too.',
  change: { path: path('nodes', n.name, 'remove-pool'), body: { pool: p.path, finish: true } }, cli: `pmsapp pool remove ${shell(n.name)} ${shell(p.path)}`,
  left: (/** @type {Emptying} */ a) => a.done ? '' : `The pool is not removed yet${a.left ? `: ${count(a.left, 'replica')} left` : ''}. Leave its disk in, and try again in a moment.`,
  gone: async () => {
    /** @type {Status} */
    const now = await get('/v1/status')
    return !!now.leader && !now.nodes.some(x => x.pools.some(q => q.id === p.id))
  } })

/**
 * poolState shows the state of a pool, and how far its evacuation is. While its node is away, that state is not known.
 * @type {(s: Status, n: Node, p: Pool) => any}
 */
export function poolState(s, n, p) {
  const fault = poolFault(n, p), is = fault ? badge(...fault) : ''
  if (!p.draining) return is || badge(...withWarnings(p.free < p.size / 50 ? ['bad', 'almost full'] : ['good', p.state], p.alerts))
  const more = left(s, n, p), trash = trashed(n, p)
  return [is, is && ' ', more ? badge('busy', `evacuating: ${count(more, 'replica')} left`)
    : trash ? badge('busy', `empty except for the trash: ${trash}`)
      : unknown(p) ? badge('busy', `empty except for ${unknown(p)}: see the warnings`) : badge('good', 'empty')]
}

/**
 * filled shows how full a pool is. If little space is left, it says how much.
 * @type {(n: Node, p: Pool) => any}
 */
const filled = (n, p) => bar(`${n.name} ${p.path}`, p.size - p.free, p.size, p.free < p.size / 10 ? `${bytes(p.free)} free of ${bytes(p.size)}` : undefined)

/**
 * fullIn says how soon a pool will be full if it keeps filling at its usual rate.
 * @type {(p: Pool) => string}
 */
export const fullIn = p => p.days_left === undefined ? '' : p.days_left < 0 ? 'over a year' : count(p.days_left, 'day')
