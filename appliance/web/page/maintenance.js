// @ts-check
// The maintenance of a node, and the encryption of the traffic between nodes.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { shell } from './format.js'
import { asks } from './form.js'

/**
 * @typedef {{id: string, name: string, state: string}} Node
 * @typedef {{node: string, whole: boolean, whole_waits?: string, text: string}} Maintenance
 * @typedef {{nodes: Node[], maintenance?: Maintenance}} Status
 */

/**
 * maintain returns the button that begins or ends the maintenance of a node.
 * @param {Status} s
 * @param {Node} n
 */
export function maintain(s, n) {
  const m = s.maintenance, at = path('nodes', n.name, 'maintenance'), cli = `pmsapp node maintenance ${shell(n.name)}`
  if (!m) {
    return s.nodes.length < 2 || n.state !== 'alive' ? '' : asks({ text: 'Maintenance', key: `maintain-${n.id}`, danger: false, title: `Begin the maintenance of ${n.name}`,
      says: ['The other nodes take over what this node does. Hosts notice a pause of less than a second.',
        'Wait until this page says that the node may be shut down. For four hours its absence raises no alarm.'], change: { path: at, body: {} }, cli })
  }
  return m.node !== n.name ? '' : asks({ text: 'End maintenance', key: `maintained-${n.id}`, danger: !m.whole, title: `End the maintenance of ${n.name}`,
    says: m.whole ? 'The node has all its replicas and snapshots. The next node may follow.'
      : `The node is not ready: ${m.whole_waits}. If you end the maintenance now, the cluster counts on the node again, so do not shut it down.`,
    change: { method: 'DELETE', path: at }, cli: `${cli} ${m.whole ? '--end' : '--cancel'}` })
}

/**
 * progress says how far the maintenance is, if there is one.
 * @param {Status} s
 */
export const progress = s => s.maintenance ? h('p', { role: 'status' }, s.maintenance.text) : ''

/** traffic says whether the traffic between replicas is encrypted, and offers to switch that. */
export function traffic() {
  const e = want('/v1/encryption')
  if (!e?.traffic) return ''
  if (e.traffic === 'unfinished') return h('p', {}, 'The traffic between replicas is not encrypted until the upgrade is finished.')
  const on = e.traffic === 'on', next = on ? 'off' : 'on'
  return h('p', {}, `The traffic between replicas is ${on ? '' : 'not '}encrypted. `, asks({ text: `Switch ${next}`, key: `traffic-${next}`, danger: on,
    title: `Switch the encryption ${next}`, change: { path: '/v1/encryption', body: { traffic: !on } }, cli: `pmsapp encryption traffic ${next}`,
    says: [on ? 'Whoever can listen between the nodes can then read the data of guests. Do this only if the nodes have a cable of their own.'
      : 'This costs each node about a tenth of a core for each Gbit/s that guests write.', 'Hosts notice a pause of less than a second.'] }))
}
