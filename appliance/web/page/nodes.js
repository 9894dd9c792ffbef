// @ts-check
// The list of nodes, and changes of the whole cluster.
import { h } from './dom.js'
import { want } from './store.js'
import { badge, loading, nodeLink, press, table, unbroken } from './parts.js'
import { callOf, may } from './roles.js'
import { asks, sure } from './form.js'
import { rowActions } from './menu.js'
import { card, primary, withSign } from './widgets.js'
import { page } from './page_layout.js'
import { note } from './guide.js'
import { opens } from './guide_links.js'
import { traffic } from './guide_maintenance.js'
import { diskEncryption, startNeeds } from './encryption.js'
import { addHomes, homes, knownHomes } from './home_addresses.js'
import { virtualAddress } from './virtual_address.js'
import { ups } from './ups.js'
import { catalogCopies } from './catalog_copies.js'
import { compareCatalogs } from './catalog_compare.js'
import { cables } from './direct_cables.js'
import { classSpace } from './pool_classes.js'
import { rebalanceButton } from './pool_rebalance.js'
import { poolTable } from './pool_table.js'
import { withWarnings } from './status_colors.js'
import { ownWarnings } from './subject_warnings.js'

/** @import { Node, Status } from '../api_types.js' */

export function nodes() {
  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()

  // The question before a shutdown says who unlocks the disks.
  if (may('POST /v1/cluster/shutdown')) want('/v1/encryption')

  return page({
    title: 'Nodes and pools', href: '#/nodes',
    toolbar: [withSign('plus', opens('Add a disk…', 'add-disk', {}, true)), opens('Add a node…', 'add-node'), press('Shut down cluster…', shutDown, true, 'POST /v1/cluster/shutdown')],
    menu: s.nodes.length > 1 ? [opens('Rolling restart of all hosts…', 'restart-all'), opens('Transfer leadership…', 'hand-over'), rebalanceButton(), compareCatalogs()] : [],
    notes: [s.maintenance && note('busy', s.maintenance.text), upgrade(s), ownWarnings(s.nodes.flatMap(n => n.alerts ?? []).filter(a => a.level !== 'info'), s)],
    tabs: [
      { name: 'Summary', show: () => [nodeTable(s), poolTable(s, s.nodes), updates(s, s.nodes)] },
      !!s.classes?.length && { name: 'Classes', show: () => classSpace(s) },
      { name: 'Network', show: () => [virtualAddress(), cables(s), homes()] },
      { name: 'Power', show: ups },
      { name: 'Catalog backups', show: catalogCopies },
      { name: 'Encryption', show: () => card('Encryption', { icon: 'lock', actions: opens('Change the keys…', 'new-keys') }, traffic(), diskEncryption()) },
      may('GET /v1/support') && { name: 'Downloads', show: downloads }],
  })
}

/** @param {Status} s */
function nodeTable(s) {
  const own = knownHomes()
  const roomColumn = (/** @type {string | undefined} */ cell) => s.nodes.some(n => n.room) ? [cell] : []
  const rows = s.nodes.map(n => ({ key: n.id, cells: [nodeLink(n.name), nodeState(n), nodeRole(n), ...roomColumn(n.room),
    [n.address, ...n.links ?? []].map((address, i) => [i > 0 && ', ', unbroken(address)]),
    unbroken(own?.addresses?.find(a => a.node === n.name)?.address), unbroken(n.version), n.replicas,
    may('POST /v1/nodes/{name}/maintenance') && rowActions(n.name, Object.values(nodeActions(s, n)))] }))

  return card('Nodes', { key: 'nodes', icon: 'nodes', actions: own && addHomes(own) },
    table('Nodes', ['Name', 'State', 'Role', ...roomColumn('Room'), 'Address', 'Home address', 'Version', 'Replicas', ''], rows, 'There are no nodes.'))
}

const downloads = () => card('Downloads', { icon: 'download' },
  h('p', {}, 'Download the ', h('a', { href: '/v1/catalog', download: 'pmsapp-catalog.backup' }, 'catalog backup'),
    '. It has the settings of the cluster, but not the data of volumes. Its passwords need the recovery sheet.'),
  h('p', {}, 'Download the ', h('a', { href: '/v1/support', download: 'pmsapp-support.zip' }, 'support bundle'), ', with logs and states of all nodes, without passwords.'))

/** @type {(s: Status, n: Node) => {toolbar: any[], menu: any[]}} */
export function nodeActions(s, n) {
  const choices = { node: n.name }
  const isOnline = n.state === 'alive'
  const addDisk = isOnline && n.role === 'storage' && withSign('plus', opens('Add a disk…', 'add-disk', choices))
  if (s.nodes.length < 2) return { toolbar: [addDisk], menu: [] }
  if (n.maintenance) return { toolbar: [opens('Continue the maintenance…', 'maintenance', choices)], menu: [] }

  const retire = [opens('Replace…', 'replace-node', choices), opens('Remove…', 'remove-node', choices)]
  if (!isOnline) return { toolbar: retire, menu: [] }

  return {
    toolbar: [!s.maintenance && primary(withSign('repairs', opens('Maintenance…', 'maintenance', choices))), addDisk, n.leader && opens('Transfer leadership…', 'hand-over')],
    menu: retire,
  }
}

/** @param {Node} n */
export const nodeRole = n => n.voter ? n.role : `${n.role}, no vote`

/**
 * nodeState shows whether a node runs and leads, and beside that its most serious warning.
 * @type {(n: Node) => any}
 */
export function nodeState(n) {
  /** @type {[string, string]} */
  const state = n.maintenance ? ['busy', n.state === 'alive' ? 'maintenance' : 'maintenance, offline']
    : [n.state === 'alive' ? 'good' : 'bad', n.leader ? 'leader' : { alive: 'online', dead: 'offline' }[n.state] ?? n.state]
  const warned = withWarnings(state, n.alerts)

  return warned === state ? badge(...state) : [badge('quiet', state[1]), ' ', badge(...warned)]
}

const shutDown = () => sure('Shut down the cluster', ['Shut the hosts down first: they lose their disks, and running guests get I/O errors.',
  'All volumes are closed, and pmsApp stops on all nodes. Then you can switch the machines off. The cluster starts again with them, in any order.', startNeeds()].filter(Boolean), {
  key: 'shutdown', button: 'Shut down', once: true, send: () => ({ path: '/v1/cluster/shutdown' }), cli: () => 'pmsapp cluster shutdown',
  left: (/** @type {unknown} */ a) => a ? '' : 'There was no answer, so the cluster may be shut down or not. Open the web interfaces of the other nodes before you switch any machine off. If one of them opens, the cluster still runs.',
})

/**
 * updates shows what the appliances lack, and starts or cancels their update.
 * @type {(s: Status, nodes: Node[]) => any}
 */
export function updates({ updates: u }, nodes) {
  const change = { path: '/v1/cluster/upgrade/apply' }, cli = 'pmsapp cluster upgrade apply'
  return u && card('Updates', { key: 'updates', icon: 'restore' }, nodes.map(n => n.updates && h('p', {}, `${n.name}: ${n.updates.text}`)), u.note && h('p', {}, u.note),
    u.running && note('busy', `The update is under way: ${u.progress}.`), u.failure && note('bad', `The update has stopped${u.failed_node ? ` at ${u.failed_node}` : ''}:`, u.failure.map(text => h('div', {}, text))),
    may(callOf(change)) && h('p', { class: 'row' },
      !u.running && asks({ text: 'Update all', key: 'update', danger: false, title: 'Update all appliances', change, cli,
        says: 'One after the other enters maintenance, is updated, and restarts. Guests keep running.' }),
      (u.running || u.failure) && asks({ text: 'Cancel the update', key: 'no-update', title: 'Cancel the update', change: { method: 'DELETE', path: '/v1/cluster/upgrade/apply' }, cli: `${cli} --cancel`,
        says: 'No further node is updated.' })))
}

/**
 * upgrade offers to finish an upgrade when all nodes run the new version.
 * @type {(s: Status) => any}
 */
const upgrade = s => s.alerts?.some(a => a.kind === 'upgrade') ? h('p', {}, 'All nodes run the new version. ', opens('Finish the upgrade…', 'upgrade')) : ''
