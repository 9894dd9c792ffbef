// @ts-check
// The direct cables between storage nodes.
import { h } from './dom.js'
import { storageNodes } from './pool_titles.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { badge, table } from './parts.js'
import { asks } from './form.js'

/** @typedef {import('../api_types.js').Cable} Cable */
/** @typedef {import('../api_types.js').Status} Status */

/**
 * cables is the section about the cables that the nodes use, or could use.
 * @param {Status} s
 */
export function cables(s) {
  if (storageNodes(s).length < 2) return ''
  /** @type {Cable[] | undefined} */
  const all = want('/v1/cables')
  if (!Array.isArray(all)) return ''
  const rows = all.map(c => ({ key: c.subnet, cells: [c.subnet, and(c.ends.map(e => `${e.node} (${hostOf(e)})`)), cableState(c, s), cableButton(c)] }))
  return h('section', { 'data-key': 'cables' }, h('h2', {}, 'Direct cables'),
    h('p', {}, 'Nodes can copy their data over a cable without a switch. Give both ends addresses in a subnet of their own, in the network settings of the machines. Then it appears here.'),
    table('Direct cables', ['Subnet', 'Between', 'State', ''], rows, 'No two nodes have such addresses.'))
}

/** @param {{address: string}} end */
const hostOf = end => end.address.split('/')[0]

/** @type {(c: Cable, s: Status) => any} */
const cableState = (c, s) => !c.used ? 'not used'
  : s.down_links?.some(l => c.ends.some(e => hostOf(e) === l.from_address)) ? badge('bad', 'down') : 'used'

/** @param {Cable} c */
function cableButton({ subnet, used, added }) {
  if (used && !added) return 'set in pmsapp.toml'
  return asks({ text: added ? 'Stop using it' : 'Use it', key: `cable-${subnet}`, title: `${added ? 'Stop using' : 'Use'} the cable ${subnet}`, danger: added,
    says: added ? 'The nodes then copy their data over their other links.' : 'The nodes copy their data over it, and over their other links while it is down. Guests may pause for a moment now.',
    change: { path: '/v1/cables', body: { subnet, used: !added } }, cli: `pmsapp node cable ${added ? 'remove' : 'add'} ${shell(subnet)}` })
}
