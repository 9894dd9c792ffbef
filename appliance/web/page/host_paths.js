// @ts-check
// The settings for the iSCSI portals that a host uses, the node that is co-located with it, and whether the leadership
// moves to that node.
import { h } from './dom.js'
import { get, path } from './api.js'
import { known, want } from './store.js'
import { count, shell } from './format.js'
import { capital, press, table, trouble } from './parts.js'
import { asks, sure } from './form.js'
import { note, waitingNote } from './guide.js'
import { dialogButton } from './dialog.js'

/** @import { Member, Values } from './guide.js' */

/**
 * hostPaths is the button that sets the portals through which a host connects.
 * @param {{name: string, paths: string}} host
 */
export const hostPaths = ({ name, paths }) => press('Paths…', () => sure(`Paths of ${name}`, 'The host has to log in at the portals that you choose.', {
  key: `paths-${name}`, button: 'Save', danger: false, fields: [{ name: 'paths', label: 'Portals', type: 'radios', value: paths, options: [
    ['virtual', 'The virtual address', 'For a host with one path, such as QEMU.'], ['nodes', 'The address of each node', 'Only for a host with multipath.'],
    ['redirect', 'The address of any node, which redirects it', 'For a host that follows iSCSI login redirects.']] }],
  send: (/** @type {Values} */ f) => ({ path: path('hosts', name, 'paths'), body: f }), cli: (/** @type {Values} */ f) => `pmsapp host set ${shell(name)} --paths ${f.paths}`,
}))

/** @param {{name: string, beside?: string, said?: boolean}} host */
const hostMachineButton = ({ name, beside, said }) => press('Change…', () => sure(`The machine of ${name}`, [], {
  key: `beside-${name}`, button: 'Save', danger: false, fields: [{ name: 'beside', label: 'Node on that machine', type: 'radios', value: said ? beside : 'auto', options: [
    ['auto', 'Detect automatically'], ['none', 'No node runs there'], .../** @type {Member[]} */ (known.nodes).filter(n => n.role === 'storage').map(n => [n.name, n.name])] }],
  send: (/** @type {Values} */ f) => ({ path: path('hosts', name, 'beside'), body: f }), cli: (/** @type {Values} */ f) => `pmsapp host set ${shell(name)} --local-node ${shell(f.beside)}`,
}))

/**
 * paths is the section "Hosts and the leader".
 * @param {{name: string}[]} added  the hosts of the list
 */
export function paths(added) {
  const b = want('/v1/leader/beside')
  if (!b || b.refused) return ''
  const next = b.on ? 'off' : 'on'
  return h('section', { 'data-key': 'paths' }, h('h2', {}, 'Hosts and the leader'),
    h('p', {}, `The leadership ${b.on ? 'moves' : 'does not move'} by itself to the node on the machine of the busiest host. `, b.on && `${capital(b.why)} `,
      asks({ text: `Switch ${next}`, key: `beside-${next}`, title: `Switch automatic leader placement ${next}`, danger: false,
        says: 'A host reads fastest from the node on its own machine. At each move hosts notice a pause of less than a second.',
        change: { path: '/v1/leader/beside', body: { on: !b.on } }, cli: `pmsapp leader affinity ${next}` })),
    b.hosts?.length > 0 && table('Busy hosts', ['Host', 'Share of the commands', 'Node on its machine', ''], b.hosts.map((/** @type {any} */ x) => ({ key: x.name,
      cells: [x.name, `${Math.round(x.percent)}\u00a0%`, x.beside ?? 'not known', added.some(y => y.name === x.name) ? hostMachineButton(x) : ''] })), ''),
    dialogButton('Check that all portals show the same disks', portalCheckResult))
}

function portalCheckResult() {
  const place = h('div', {}, waitingNote('Logging in at all portals …'))
  get('/v1/luns/verify').then(v => place.replaceChildren(...v.faults?.length ? v.faults.map((/** @type {string} */ text) => note('bad', capital(text)))
    : [note('good', `Hosts see the same ${count(v.luns?.length ?? 0, 'LUN')} at ${count(v.portals?.length ?? 0, 'portal')}.`)]), e => place.replaceChildren(trouble(e)))
  return place
}
