// @ts-check
// Access control by source address: the form field for allowed addresses, and the section on address groups.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { loading, table } from './parts.js'
import { asks, editing, form, sure } from './form.js'
import { dialogButton } from './dialog.js'

/** @typedef {import('../api_types.js').GroupMember} Member */
/** @typedef {import('../api_types.js').AddressGroup} Group */
/** @typedef {{group: string, member: string, addresses: string[]}} Values what is typed into a form */

/** attemptsFreshFor is how long the list of login attempts is reused, in ms, because each typed key asks for it. */
const attemptsFreshFor = 5000

/** @type {{at: number, list: Promise<import('../api_types.js').LoginAttempts[]>} | undefined} */
let attempts

/**
 * addressesTried returns the addresses from which some initiators have recently tried to log in.
 * @param {string[]} initiators
 */
async function addressesTried(initiators) {
  if (!initiators.length) return []
  if (!attempts || Date.now() - attempts.at > attemptsFreshFor) {
    attempts = { at: Date.now(), list: get('/v1/login-attempts').catch(() => []) }
  }

  const names = initiators.map(name => name.toLowerCase())
  const theirs = (await attempts.list).filter(a => names.includes(a.initiator))
  return [...new Set(theirs.flatMap(a => a.addresses))]
}

/**
 * addressField is the field for the addresses of an export or a host.
 * @param {(values: any) => string[]} initiators returns the names whose recent addresses are proposed
 * @param {string[]} [now] the current addresses
 * @param {(values: object) => boolean} [when] tells whether the field is shown
 */
export const addressField = (initiators, now, when) => ({ name: 'addresses', label: 'Addresses', type: 'lines', optional: true, when, value: now?.join('\n'),
  propose: (/** @type {object} */ values) => addressesTried(initiators(values) || []),
  hint: 'From where hosts may log in, on each path: addresses, networks such as 192.0.2.0/24, or @GROUP, one on each line. Without any, and without CHAP, every machine can claim the name. Those of recent logins are offered; check that they are yours.' })

/**
 * requestedAddresses returns the addresses for a request. The list is empty if no restriction is set or removed.
 * @param {string[]} typed
 * @param {string[]} [now] the current addresses
 * @returns {string[]}
 */
const requestedAddresses = (typed, now) => typed.length || !now ? typed : ['any']

/**
 * addressesOf returns the value of the field as a part of the body of a call.
 * @param {string[]} typed
 * @param {string[]} [now] the current addresses
 * @returns {{addresses?: string[]}}
 */
export const addressesOf = (typed, now) => requestedAddresses(typed, now).length ? { addresses: requestedAddresses(typed, now) } : {}

/**
 * addressFlags returns the same as flags of a command.
 * @param {string[]} typed
 * @param {string[]} [now] the current addresses
 */
export const addressFlags = (typed, now) => requestedAddresses(typed, now).map(a => ` --address ${shell(a)}`).join('')

/**
 * from returns the phrase ", only from ..." for a list of addresses, or nothing without one.
 * @param {string[]} [addresses]
 */
export const from = addresses => addresses ? `, only from ${and(addresses)}` : ''

/**
 * hostAddresses asks for the addresses of a host.
 * @param {{name: string, iqns: string[], addresses?: string[]}} host
 */
export const hostAddresses = host => sure(`Addresses of ${host.name}`,
  'If the host is connected from an address that you leave out, it loses its volumes there at once.', editing(now => ({
    key: `host-addresses-${host.name}`, button: 'Change addresses', fields: [addressField(() => now.iqns, now.addresses)],
    send: (/** @type {Values} */ f) => ({ path: path('hosts', host.name, 'addresses'), body: addressesOf(f.addresses, []) }),
    cli: (/** @type {Values} */ f) => `pmsapp host set ${shell(host.name)}${addressFlags(f.addresses, [])}`,
  }), host, '/v1/hosts', (/** @type {typeof host[]} */ all) => all.find(x => x.name === host.name)))

/** groups is the section about address groups. */
export function groups() {
  /** @type {Group[] | undefined} */
  const list = want('/v1/address-groups')
  if (!list) return loading()
  if (!Array.isArray(list)) return ''
  const rows = list.flatMap(g => g.members.map(m => ({ key: `${g.name}/${m.name}`, cells: [`@${g.name}`, m.name, m.addresses.join(', '), removeMemberButton(g, m)] })))
  return h('section', {}, h('h2', {}, 'Address groups'),
    table('Address groups', ['Group', 'Machine', 'Addresses', ''], rows,
      'There are no address groups. A group has the addresses of several machines under one name. The Proxmox plugin maintains its own.'),
    dialogButton('Set the addresses of a machine', () => form(groupMemberForm)))
}

const groupMemberForm = {
  key: 'group-member', button: 'Set addresses', fields: [
    { name: 'group', label: 'Group', hint: 'Such as esx-hosts. The group is created with its first machine.' },
    { name: 'member', label: 'Machine', hint: 'Such as esx1' },
    { name: 'addresses', label: 'Its addresses', type: 'lines', check: (/** @type {string[]} */ list) => list.length ? '' : 'Name at least one address.',
      hint: 'One on each line. They replace the current addresses of the machine, and its sessions from removed addresses end.' }],
  send: (/** @type {Values} */ f) => ({ path: path('address-groups', f.group.replace(/^@/, ''), 'members', f.member), body: { addresses: f.addresses } }),
  cli: (/** @type {Values} */ f) => `pmsapp address-group set ${[f.group.replace(/^@/, '') || 'GROUP', f.member || 'MACHINE', ...f.addresses].map(x => shell(x)).join(' ')}`,
}

/**
 * @param {Group} g
 * @param {Member} m
 */
const removeMemberButton = (g, m) => asks({ text: 'Remove', key: `member-remove-${g.name}-${m.name}`, title: `Remove ${m.name} from ${g.name}`,
  says: 'The machine at once loses the volumes that it reaches through this group, and the disks of its guests stop responding.',
  change: { method: 'DELETE', path: path('address-groups', g.name, 'members', m.name) },
  cli: `pmsapp address-group remove ${shell(g.name)} ${shell(m.name)}` })
