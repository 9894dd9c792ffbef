// @ts-check
// The page of a pool.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { bytes, bytesIf } from './format.js'
import { loading, nodeHref, nodeLink, poolName, table } from './parts.js'
import { card, facts, heading, meter, nothing, stats } from './widgets.js'
import { page } from './page_layout.js'
import { list } from './list.js'
import { health, model } from './disk_info.js'
import { disksBelow, fullIn, isIn, poolActions, poolState } from './pool_table.js'
import { history } from './history.js'
import { ownWarnings } from './subject_warnings.js'
import { asTitle, poolTitle } from './pool_titles.js'
import { columns, textOf } from './volume_columns.js'
import { nameOf } from './volume_owners.js'

/** @import { Node, Pool, Replica, Status } from '../api_types.js' */
/** @import { Tab } from './page_layout.js' */

/** @param {string} name  as poolName writes it */
export function pool(name) {
  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()

  const n = s.nodes.find(x => name.startsWith(`${x.name}:`))
  const p = n?.pools.find(x => name === poolName(n, x))
  if (!n || !p) return h('div', {}, heading(name, { back: ['#/nodes', 'Nodes and pools'] }), h('p', {}, 'There is no such pool.'))

  const used = p.size > 0 ? p.size - p.free : undefined
  const performance = () => [history([path('pools', p.id, 'history')], { used, snapshots: p.snapshots }),
    h('p', { class: 'hint' }, 'The I/O of a pool includes that of resyncs and scrubs.')]

  return page({
    title: `${asTitle(poolTitle(p))} of ${n.name}`, href: nodeHref(name), back: [nodeHref(n.name), n.name],
    sign: 'disk', badge: poolState(s, n, p), says: p.class && `Class ${p.class}`,
    ...poolActions(s, n, p),
    notes: ownWarnings(p.alerts, s),
    figures: stats([
      ['Size', p.size > 0 && bytes(p.size)],
      ['Used', bytes(used), used !== undefined && meter('Used', used / p.size, used > 0.9 * p.size ? 'bad' : '')],
      ['Free', p.size > 0 && bytes(p.free)],
      ['Provisioned', bytes(p.promised), 'when its volumes are full'],
      ['Full in', fullIn(p)]]),
    tabs: [{ name: 'Summary', show: () => summary(n, p) }, volumesTab(s, isIn(n, p)), { name: 'Performance', show: performance }],
  })
}

/** @type {(n: Node, p: Pool) => any} */
const summary = (n, p) => h('div', { class: 'cards wide' },
  card('Details', { icon: 'info', class: 'facts' }, facts([
    ['Node', nodeLink(n.name)], ['Path', p.path], ['Snapshots', bytesIf(p.snapshots)], ['Trash', bytesIf(p.trash)],
    ['Growth', (p.growth_per_day ?? 0) > 0 && `${bytes(p.growth_per_day)} a day`]])),
  card('Disks', { icon: 'disk' }, table('Disks', ['Disk', 'Size', 'Health'],
    disksBelow(n, p).map(d => ({ key: d.name, cells: [[d.name, model(d)], bytes(d.size), health(d)] })), 'No disk is known below this pool.')))

/**
 * volumesTab lists the volumes and shares that have a replica in a pool, or on a node.
 * @type {(s: Status, isThere: (r: Replica) => boolean) => Tab}
 */
export function volumesTab(s, isThere) {
  const all = s.volumes.filter(v => v.replicas.some(isThere))

  return { name: 'Volumes', count: all.length, show: () => h('section', {}, !all.length ? nothing('volumes', 'No volume has a replica here.')
    : list(all, { caption: 'Volumes with a replica here', sort: 'Space', key: v => v.id, name: nameOf, text: textOf, columns: columns(s, () => '') })) }
}
