// The nodes with their pools, and changes of the whole cluster.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and, bytes, count, shell } from './format.js'
import { badge, bar, poolLink, press, table } from './parts.js'
import { may } from './roles.js'
import { health, model, unknowns, use } from './disk_info.js'
import { asks } from './form.js'
import { card, heading, rare } from './widgets.js'
import { note } from './guide.js'
import { opens } from './guide_links.js'
import { isRunning } from './long_operations.js'
import { poolKey } from './guide_replace.js'
import { cutsOff } from './sessions.js'
import { traffic } from './guide_maintenance.js'
import { diskEncryption, startNeeds } from './encryption.js'
import { addHomes, homes, knownHomes } from './home_addresses.js'
import { cables } from './direct_cables.js'
import { changePoolClass, classSpace } from './pool_classes.js'
import { poolFault, withWarnings } from './status_colors.js'
import { ownWarnings } from './subject_warnings.js'
import { poolTitle } from './pool_titles.js'

export function nodes() {
  const s = want('/v1/status')
  if (!s || s.refused) return h('p', {}, 'Loading …')
  const own = knownHomes(), hasClasses = new Set(s.nodes.flatMap(n => n.pools.map(p => p.class))).size > 1
  return h('div', {}, heading('Nodes and pools', {}, s.nodes.length > 1 && opens('Rolling restart of all hosts…', 'restart-all'),
    opens('Add a node…', 'add-node'), opens('Add a disk…', 'add-disk', {}, true)), s.maintenance && note('busy', s.maintenance.text), upgrade(s),
    ownWarnings(s.nodes.flatMap(n => n.alerts ?? []).filter(a => a.level !== 'info'), s),
    card('Nodes', { key: 'nodes', icon: 'nodes' }, table('Nodes', ['Name', 'State', 'Role', 'Address', 'Home address', 'Version', 'Replicas', ''], s.nodes.map(n => ({ key: n.id, cells: [n.name,
      nodeState(n), n.voter ? n.role : `${n.role}, no vote`,
      [n.address, ...n.links ?? []].join(', '), own?.addresses?.find(a => a.node === n.name)?.address, n.version, n.replicas, may('admin') ? nodeActions(s, n) : ''] })), 'There are no nodes.'),
    own && addHomes(own)), pools(s, hasClasses), updates(s),
    rare('classes, direct cables, home addresses, keys, shutdown, support bundle', classSpace(s), changePoolClass(s), cables(s), homes(), may('operator') && h('section', {}, h('h2', {}, 'Cluster'), traffic(), diskEncryption(),
      h('p', { class: 'row' }, s.nodes.length > 1 && opens('Transfer leadership…', 'hand-over'), opens('Change the keys…', 'new-keys'), press('Shut down cluster…', shutDown, true, 'admin')),
      may('admin') && h('p', {}, 'Download: ', h('a', { href: '/v1/catalog', download: 'pmsapp-catalog.backup' }, 'catalog backup'),
        '. It has the settings of the cluster and the passwords of its hosts, but not the data of volumes. Keep it where nobody else can read it.'),
      may('admin') && h('p', {}, 'Download: ', h('a', { href: '/v1/support', download: 'pmsapp-support.zip' }, 'support bundle'), ', with logs and states of all nodes, without passwords.'))))
}

/** nodeState shows whether a node runs and leads, and beside that its most serious warning. */
function nodeState(n) {
  const state = n.maintenance ? ['busy', n.state === 'alive' ? 'maintenance' : 'maintenance, offline']
    : [n.state === 'alive' ? 'good' : 'bad', n.leader ? 'leader' : { alive: 'online', dead: 'offline' }[n.state] ?? n.state]
  const warned = withWarnings(state, n.alerts)

  return warned === state ? badge(...state) : [badge('quiet', state[1]), ' ', badge(...warned)]
}

/** pools has a row for each pool with the disks below it, and then one for each other disk. */
function pools(s, hasClasses) {
  const answer = want('/v1/disks') ?? {}, all = answer.disks ?? [], below = (n, p) => all.filter(d => d.node === n.name && d.pools?.includes(p.path))
  const pooled = s.nodes.flatMap(n => n.pools.map(p => ({ n, p, disks: below(n, p) })))
  const others = all.filter(d => !pooled.some(x => x.disks.includes(d)))
  return card('Disks and pools', { key: 'pools', icon: 'disk' }, table('Disks and pools', ['Disk', 'Class', 'State', 'Health', 'Space', 'Full in', ''], [
    ...pooled.map(({ n, p, disks }) => ({ key: p.id, cells: [[disks.length ? `${and(disks.map(d => d.name))} of ${n.name}` : n.name, disks.map(model), h('div', {}, poolLink(n, p))],
      hasClasses ? p.class : '', poolState(s, n, p), disks.map(health), p.size > 0 ? [filled(n, p), promised(p)] : 'unknown', fullIn(p), may('admin') ? poolActions(s, n, p) : ''] })),
    ...others.map(d => ({ key: `${d.node} ${d.name}`, cells: [[`${d.name} of ${d.node}`, model(d)], '', use(d), health(d), bytes(d.size), '', ''] }))],
  'No node has a pool yet. A pool is a disk, or a directory on a disk of its own, that stores volumes.'), unknowns(answer))
}

/** promised says how much the volumes of a pool take when they are full, if that is more than the pool has. */
const promised = p => p.promised > p.size && h('div', { class: 'hint' }, `Its volumes may grow to ${bytes(p.promised)}.`)

/** nodeActions has the guides for a node. */
const nodeActions = (s, n) => h('div', { class: 'row actions' }, s.nodes.length > 1 && [
  n.maintenance ? opens('Continue the maintenance…', 'maintenance', { node: n.name }) : n.state === 'alive' && !s.maintenance && opens('Maintenance…', 'maintenance', { node: n.name }),
  n.state !== 'alive' && !n.maintenance && opens('Replace…', 'replace-node', { node: n.name }),
  (n.draining || n.state !== 'alive' && !n.maintenance) && opens('Remove…', 'remove-node', { node: n.name })])

/** poolActions has what can be done to a pool. While it is being replaced, the replacement decides what happens to it. */
const poolActions = (s, n, p) => h('div', { class: 'row actions' }, isRunning(poolKey(n.name, p.path)) ? opens('Show the progress', 'replace-disk', { node: n.name, pool: p.path })
  : [n.state === 'alive' && opens('Replace…', 'replace-disk', { node: n.name, pool: p.path }), evacuate(n, p), remove(s, n, p)])

const shutDown = () => cutsOff(null, 'Shut down the cluster', ['Shut the hosts down first: they lose their disks, and running guests get I/O errors.',
  'All volumes are closed, and pmsApp stops on all nodes. Then you can switch the machines off. The cluster starts again with them, in any order.', startNeeds()].filter(Boolean), {
  key: 'shutdown', button: 'Shut down', once: true, fields: [], send: () => ({ path: '/v1/cluster/shutdown' }), cli: () => 'pmsapp cluster shutdown',
  left: a => a ? '' : 'There was no answer, so the cluster may be shut down or not. Open the web interfaces of the other nodes before you switch any machine off. If one of them opens, the cluster still runs.',
})

/** at returns a function that tells whether a replica is in a pool. */
const at = (n, p) => r => r.node === n.name && r.pool === p.path

/** left counts the replicas of a pool, with former ones whose data is still there. */
const left = (s, n, p) => s.volumes.flatMap(v => [...v.replicas, ...v.gone ?? []]).filter(at(n, p)).length

/** trashed names the volumes in the trash that have data in a pool. */
function trashed(n, p) {
  const list = want('/v1/trash')
  const names = (Array.isArray(list) ? list : []).filter(t => t.replicas?.some(at(n, p))).map(t => t.name), more = names.length - 8
  return names.length ? and(more > 1 ? [...names.slice(0, 8), `${more} more`] : names) : p.trash ? bytes(p.trash) : ''
}

/** evacuate moves the replicas of a pool to other nodes, or stops that. */
const evacuate = (n, p) => asks({ key: `empty-${p.id}`, danger: false, change: { path: path('nodes', n.name, 'drain'), body: { pool: p.path, cancel: !!p.draining } },
  ...p.draining ? { text: 'Stop evacuation', title: `Stop the evacuation of ${poolTitle(p)} of ${n.name}`, says: 'Replicas that have not moved yet stay in this pool.' }
    : { text: 'Evacuate', title: `Evacuate ${poolTitle(p)} of ${n.name}`, says: ['All replicas of this pool move to other nodes that have space. Hosts can use the volumes meanwhile.',
      'Do not take the disk out before this page shows the pool as empty, and you have removed the pool.',
      trashed(n, p) ? `Volumes in the trash move, too, if there is space: ${trashed(n, p)}.` : ''].filter(Boolean) },
  cli: `pmsapp pool evacuate ${shell(n.name)} ${shell(p.path)}${p.draining ? ' --cancel' : ''}` })

/** unknown counts the replicas that are in a pool, and not in the catalog: it was restored from an older backup. */
const unknown = p => p.unknown_replicas ? `${count(p.unknown_replicas, 'replica')} that the catalog does not know` : ''

/** remove lets a node do without an empty pool. */
const remove = (s, n, p) => !p.draining || left(s, n, p) || unknown(p) ? '' : [' ', asks({ text: 'Remove', key: `remove-${p.id}`, danger: false,
  title: `Remove ${poolTitle(p)} from ${n.name}`, says: 'The node then does not use this pool, and you can take its disk out. If the node\'s configuration file names the pool, delete it there, too.',
  change: { path: path('nodes', n.name, 'remove-pool'), body: { pool: p.path } }, cli: `pmsapp pool remove ${shell(n.name)} ${shell(p.path)}`,
  left: a => a.done ? '' : `The pool is not removed yet${a.left ? `: ${count(a.left, 'replica')} left` : ''}. Leave its disk in, and try again in a moment.`,
  gone: async () => {
    const now = await get('/v1/status')
    return !!now.leader && !now.nodes.some(x => x.pools.some(q => q.id === p.id))
  } })]

/**
 * poolState shows the state of a pool, and how far its evacuation is. While its node is away, that state is not known.
 */
export function poolState(s, n, p) {
  const fault = poolFault(n, p), is = fault ? badge(...fault) : ''
  if (!p.draining) return is || badge(...withWarnings(p.free < p.size / 50 ? ['bad', 'almost full'] : ['good', p.state], p.alerts))
  const more = left(s, n, p), trash = trashed(n, p)
  return [is, is && ' ', more ? badge('busy', `evacuating: ${count(more, 'replica')} left`)
    : trash ? badge('busy', `empty except for the trash: ${trash}`)
      : unknown(p) ? badge('busy', `empty except for ${unknown(p)}: see the warnings`) : badge('good', 'empty')]
}

/** filled shows how full a pool is. If little space is left, it says how much. */
export const filled = (n, p) => bar(`${n.name} ${p.path}`, p.size - p.free, p.size, p.free < p.size / 10 ? `${bytes(p.free)} free of ${bytes(p.size)}` : undefined)

/** fullIn says how soon a pool will be full if it keeps filling at its usual rate. */
export const fullIn = p => p.days_left === undefined ? '' : p.days_left < 0 ? 'over a year' : count(p.days_left, 'day')

/** updates shows what the appliances lack, and starts or cancels their update. */
function updates({ updates: u, nodes }) {
  const change = { path: '/v1/cluster/upgrade/apply' }, cli = 'pmsapp cluster upgrade apply'
  return u && card('Updates', { key: 'updates', icon: 'restore' }, nodes.map(n => n.updates && h('p', {}, `${n.name}: ${n.updates.text}`)), u.note && h('p', {}, u.note),
    u.running && note('busy', `The update is under way: ${u.progress}.`), u.failure && note('bad', `The update has stopped${u.failed_node ? ` at ${u.failed_node}` : ''}:`, u.failure.map(text => h('div', {}, text))),
    may('admin') && h('p', { class: 'row' },
      !u.running && asks({ text: 'Update all', key: 'update', danger: false, title: 'Update all appliances', change, cli,
        says: 'One after the other enters maintenance, is updated, and restarts. Guests keep running.' }),
      (u.running || u.failure) && asks({ text: 'Cancel the update', key: 'no-update', title: 'Cancel the update', change: { method: 'DELETE', path: '/v1/cluster/upgrade/apply' }, cli: `${cli} --cancel`,
        says: 'No further node is updated.' })))
}

/** upgrade offers to finish an upgrade when all nodes run the new version. */
const upgrade = s => s.alerts?.some(a => a.kind === 'upgrade') ? h('p', {}, 'All nodes run the new version. ', opens('Finish the upgrade…', 'upgrade')) : ''
