// @ts-check
// The UPS of each node, and the form that sets it.
import { h } from './dom.js'
import { want } from './store.js'
import { inSeconds, shell, span } from './format.js'
import { badge, hintLine, part, press, table } from './parts.js'
import { asks, editing, sure } from './form.js'
import { rowActions } from './menu.js'
import { secretField } from './repository_forms.js'

/** @import { Values } from './guide.js' */
/** @import { NodeUPS } from '../api_types.js' */

export const ups = () => part('UPS', want('/v1/ups'), (/** @type {NodeUPS[]} */ all) => [
  h('p', {}, 'Nodes that follow a UPS by its NUT server shut down in order when the battery is low, and start again when the power is back.'),
  table('UPS of the nodes', ['Node', 'UPS', 'When the battery is low', 'State', ''],
    all.map(u => ({ key: u.node, cells: [u.node, u.name ?? 'none', reactionOf(u), stateOf(u), actionsOf(u)] })), ''),
  h('p', {}, press('Set the UPS of all nodes…', () => openUPSForm(all.find(u => u.name)), false, 'POST /v1/ups'))])

/** @param {NodeUPS} u */
const reactionOf = u => u.name ? `the ${u.feeds} shuts down ${u.wait_seconds ? `after ${span(u.wait_seconds)}` : 'at once'}` : ''

/** @param {NodeUPS} u */
const stateOf = u => u.faults ? [badge('bad', 'needs attention'), u.faults.map(text => hintLine(text))]
  : u.name ? badge('good', 'no fault') : ''

/** @param {NodeUPS} u */
function actionsOf(u) {
  const query = new URLSearchParams({ node: u.node })

  return rowActions(`the UPS of ${u.node}`, press('Set…', () => openUPSForm(u.name ? u : undefined, u.node), false, 'POST /v1/ups'),
    u.name && asks({ text: 'Remove', key: 'remove-ups', title: `Remove the UPS of ${u.node}`, says: 'The node then does not shut down when the battery is low.',
      change: { method: 'DELETE', path: `/v1/ups?${query}` }, cli: `pmsapp ups remove --node ${shell(u.node)}` }),
    u.source === 'cluster' && asks({ text: 'Use the configuration file', key: 'reset-ups', title: `Reset the UPS of ${u.node}`,
      says: 'The node then follows the UPS in its pmsapp.toml, if that names one.',
      change: { method: 'DELETE', path: `/v1/ups?${query}&reset=true` }, cli: `pmsapp ups reset --node ${shell(u.node)}` }))
}

/**
 * openUPSForm asks for the UPS of one node, or of all.
 * @type {(now?: NodeUPS, node?: string) => void}
 */
const openUPSForm = (now, node) => sure(`Set the UPS of ${node ?? 'all nodes'}`, 'Nothing is changed unless the UPS answers, and has mains power.',
  editing(u => upsForm(u, node), now, '/v1/ups', (/** @type {NodeUPS[]} */ all) => all.find(u => u.name && (!node || u.node === node))))

/** @type {(now?: NodeUPS, node?: string) => object} */
const upsForm = (now, node) => ({
  key: 'ups', button: 'Try and save', danger: false,
  fields: [
    { name: 'name', label: 'UPS', value: now?.name, hint: 'Its name and its NUT server, such as ups@10.0.0.5' },
    { name: 'user', label: 'User', value: now?.user, optional: true, hint: 'As in upsd.users. With a user, NUT waits for the nodes before it cuts the power.' },
    { name: 'password', label: 'Password', ...secretField, when: (/** @type {Values} */ f) => f.user },
    { name: 'feeds', label: 'When the battery is low', type: 'select', value: now?.feeds ?? 'cluster',
      options: [['cluster', 'Shut the whole cluster down'], ['node', 'Shut only the node down']] },
    { name: 'wait_seconds', label: 'Seconds for the hosts to shut down first', value: String(now?.wait_seconds ?? 60), read: inSeconds,
      check: (/** @type {string} */ seconds) => /^\d{1,4}$/.test(seconds) ? '' : 'Type a number from 0 to 1800, or a time such as 2 min.' }],
  send: (/** @type {Values} */ f) => ({ path: '/v1/ups', body: { ...f, node, wait_seconds: Number(f.wait_seconds) } }),
  cli: (/** @type {Values} */ f) => [`pmsapp ups set ${shell(f.name || 'UPS@HOST')}`, node && `--node ${shell(node)}`,
    f.user && `--user ${shell(f.user)}`, `--feeds ${f.feeds} --wait ${shell(`${f.wait_seconds}s`)}`].filter(Boolean).join(' '),
})
