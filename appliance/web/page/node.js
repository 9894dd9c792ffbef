// @ts-check
// The page of a node.
import { h } from './dom.js'
import { want } from './store.js'
import { badge, loading, nodeHref, nodeLink, table } from './parts.js'
import { card, facts, heading } from './widgets.js'
import { page } from './page_layout.js'
import { note } from './guide.js'
import { knownHomes } from './home_addresses.js'
import { ownWarnings } from './subject_warnings.js'
import { absence } from './status_colors.js'
import { nodeActions, nodeRole, nodeState, updates } from './nodes.js'
import { changeRoom } from './node_room.js'
import { interfaces, usageFigures } from './node_usage.js'
import { pool, volumesTab } from './pool.js'
import { poolTable } from './pool_table.js'

/** @import { Node, Status } from '../api_types.js' */

const back = ['#/nodes', 'Nodes and pools']

/**
 * node shows a node. Pools have addresses among the nodes, with a colon.
 * @param {string} name
 */
export function node(name) {
  if (name.includes(':')) return pool(name)

  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()

  const n = s.nodes.find(x => x.name === name)
  if (!n) return h('div', {}, heading(name, { back }), h('p', {}, 'There is no node with this name.'))

  const stores = n.role === 'storage'
  return page({
    title: name, href: nodeHref(name), back, badge: nodeState(n),
    sign: stores ? 'nodes' : 'witness', says: stores ? 'Storage node' : 'Witness',
    ...nodeActions(s, n),
    notes: [s.maintenance?.node === name && note('busy', s.maintenance.text), ownWarnings([n, ...n.pools].flatMap(x => x.alerts ?? []), s)],
    figures: usageFigures(n),
    tabs: [
      { name: 'Summary', show: () => [poolTable(s, [n]), h('div', { class: 'cards wide' }, details(s, n), links(s, n)), updates(s, [n])] },
      { name: 'Network', show: () => [interfaces(n), addresses(n)] },
      stores && volumesTab(s, r => r.node === name)],
  })
}

/** @type {(s: Status, n: Node) => any} */
const details = (s, n) => card('Details', { icon: 'info', class: 'facts', actions: s.nodes.length > 1 && changeRoom(s, n) }, facts([
  ['Role', nodeRole(n)], ['Room', n.room], ['Address', n.address], ['Version', n.version],
  ['Updates', !n.updates && !absence(n) && 'by the package manager of its machine'], ['Fault', n.fault]]))

/** @param {Node} n */
const addresses = n => card('Addresses', { icon: 'info', class: 'facts' }, facts([
  ['Cluster', n.address], ['Further links', n.links?.join(', ')], ['iSCSI portal', n.portal], ['NFS', n.nfs],
  ['Home address', knownHomes()?.addresses?.find(a => a.node === n.name)?.address],
  ['Web interface', n.api && h('a', { href: `https://${n.api}/` }, n.api)]]))

/** @type {(s: Status, n: Node) => any} */
const links = (s, n) => card('Links', { icon: 'link' }, table('Links', ['To', 'Addresses', 'State'],
  s.nodes.filter(other => other !== n).map(other => ({
    key: other.id, cells: [nodeLink(other.name), [other.address, ...other.links ?? []].join(', '), linkState(s, n, other)] })),
  'The cluster has no other node.'))

/** @type {(s: Status, ...ends: Node[]) => any} */
function linkState(s, ...ends) {
  const away = ends.find(absence)
  if (away) return badge(away.maintenance ? 'busy' : 'bad', `${away.name} is offline`)

  const joins = (/** @type {{from: string, to: string}} */ link) => ends.every(end => end.name === link.from || end.name === link.to)
  const faults = [
    ...(s.down_links ?? []).filter(joins).map(link => badge('bad', `${link.from_address} does not reach ${link.to_address}`)),
    ...(s.narrow_links ?? []).filter(joins).map(link => badge('busy', `${link.network} loses large packets`))]

  return faults.length ? faults : s.leader ? badge('good', 'up') : badge('quiet', 'not known')
}
