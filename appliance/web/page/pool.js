// @ts-check
// The page of a pool.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { bytes, count } from './format.js'
import { poolName } from './parts.js'
import { filled, fullIn, poolState } from './nodes.js'
import { history } from './history.js'
import { ownWarnings } from './subject_warnings.js'
import { asTitle, poolTitle } from './pool_titles.js'

/**
 * pool shows the state and the history of a pool.
 * @param {string} name  as poolName writes it
 */
export function pool(name) {
  const s = want('/v1/status')
  if (!s || s.refused) return h('p', {}, 'Loading …')
  const n = s.nodes.find((/** @type {any} */ n) => name.startsWith(`${n.name}:`))
  const p = n?.pools.find((/** @type {any} */ p) => name === poolName(n, p))
  const all = h('a', { href: '#/nodes' }, 'All nodes and pools')
  if (!p) return h('div', {}, h('h1', {}, name), h('p', {}, 'There is no such pool. ', all))
  const held = s.volumes.filter((/** @type {any} */ v) => v.replicas.some((/** @type {any} */ r) => r.node === n.name && r.pool === p.path))
  const rows = [['Path', p.path], ['Used', p.size > 0 ? filled(n, p) : 'unknown'], ['Provisioned', `${bytes(p.promised)} to ${count(held.length, 'volume')}`],
    ['Snapshots', p.snapshots && bytes(p.snapshots)], ['Trash', p.trash && bytes(p.trash)], ['Class', p.class], ['Full in', fullIn(p)]]
  return h('div', { 'data-key': p.id }, h('h1', {}, `${asTitle(poolTitle(p))} of ${n.name} `, poolState(s, n, p)), ownWarnings(p.alerts, s),
    h('dl', {}, rows.filter(([, value]) => value).map(([title, value]) => [h('dt', {}, title), h('dd', {}, value)])),
    history(path('pools', p.id, 'history')),
    h('p', { class: 'hint' }, 'The I/O of a pool includes that of resyncs and scrubs. ', all))
}
