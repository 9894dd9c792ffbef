// Which hosts may use a volume: the fields of forms for that, and the dialogs that take it away.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, initiatorsIn, shell } from './format.js'
import { press, table } from './parts.js'
import { form, sure } from './form.js'
import * as rules from './rules.js'
import { setUpButton } from './host_script.js'
import { addressField, addressFlags, addressesOf, from } from './source_addresses.js'
import { guarded } from './owner_guard.js'
import { card } from './widgets.js'
import { logins } from './sessions.js'
import { knownHosts } from './volume_columns.js'
import { systemOf } from './volume_owners.js'
import { dialogButton } from './dialog.js'

/**
 * lostInExport says which protection of a host would not hold in an export with these addresses, if any. An export has
 * only the host's initiator names, which any machine can fake.
 * @param {import('../api_types.js').Host} host
 * @param {string[]} [addresses]
 */
export function lostInExport(host, addresses = []) {
  const own = host.addresses, keepsAddresses = !own || addresses.length > 0 && addresses.every(a => own.includes(a))
  const lost = host.chap_user ? 'the CHAP secret' : keepsAddresses ? '' : 'the addresses'

  return lost && `An export does not check ${lost} of ${host.name}. Stop exporting the volume, and then give it to its hosts by name.`
}

export const initiatorsHint = 'Names such as iqn.1998-01.com.vmware:host1, one on each line. Proxmox and Linux have theirs in /etc/iscsi/initiatorname.iscsi, which you can paste whole. ESXi shows it at the software adapter.'

/** chapFields are the fields for the CHAP name and the secret that hosts have to prove. user is the present name. */
export const chapFields = (user, when) => [
  { name: 'chap_user', label: 'CHAP user', value: user ?? '', optional: true, when,
    hint: 'Any machine can fake an initiator name, so use CHAP in a shared network.' },
  { name: 'chap_secret', label: 'CHAP secret', type: 'password', optional: true, when: v => when(v) && v.chap_user !== '',
    check: (s, v) => s === '' && user && v.chap_user === user ? '' : s.length < 12 ? 'At least 12 characters.' : '',
    hint: user ? 'Leave it empty to keep the current secret. After a change, hosts cannot log in until they have the new one.'
      : 'At least 12 characters. Windows takes 16 at most.' }]

/**
 * accessFields are the fields that say which hosts may use a volume. lun is the present export, if there is one.
 * mayNone allows the answer that no host may use it yet, which is only for new volumes. An empty list of hosts is an
 * error, because it would open the volume to everybody. Known hosts get the volume mapped, unless it is exported.
 */
export function accessFields({ lun, mayNone }) {
  const hosts = knownHosts(), now = lun?.initiators ?? []
  const whole = hosts.filter(x => x.iqns.every(i => now.includes(i)) && !lostInExport(x, lun?.addresses))
  const some = v => v.access === 'some', exports = v => v.access !== 'none' && !isMapping(v, lun)
  return [
    { name: 'access', label: 'Access', type: 'select', value: lun && !now.length ? 'all' : mayNone ? 'none' : 'some',
      options: [...mayNone ? [['none', 'No host yet']] : [], ['some', 'These hosts'], ['all', 'Every host in the network']] },
    ...hosts.length ? [{ name: 'hosts', label: 'Known hosts', type: 'ticks', when: some, value: whole.map(x => x.name), options: hosts.map(x => [x.name, x.name]),
      hint: !lun && 'Each logs in with its own CHAP secret, addresses and paths. To include a further host, add it under "Hosts".',
      check: (names, v) => lun && knownHosts().filter(x => names.includes(x.name)).map(x => lostInExport(x, v.addresses)).find(Boolean) || '' }] : [],
    { name: 'initiators', label: hosts.length ? 'Other initiators' : 'Initiators', type: 'lines', read: initiatorsIn, when: v => some(v) && exports(v), optional: hosts.length > 0,
      value: now.filter(i => !whole.some(x => x.iqns.includes(i))).join('\n'),
      check: (list, v) => list.length || v.hosts?.length ? rules.initiators(list) : 'Name at least one host. To let everybody in, choose "Every host in the network".',
      hint: initiatorsHint },
    addressField(v => v.initiators, lun?.addresses, exports),
    { name: 'open', type: 'note', label: 'Every machine in the network can then read and overwrite this volume.',
      when: v => v.access === 'all' && !v.chap_user && !v.addresses.length },
    ...chapFields(lun?.chap_user, exports)]
}

/**
 * isMapping tells whether the values of these fields map the volume to known hosts, and do not export it.
 * @param {{hosts?: string[]}} values
 * @param {import('../api_types.js').LUN} [lun] the present export
 */
export const isMapping = (values, lun) => !lun && !!values.hosts?.length

/**
 * chosen returns the initiators that the values of these fields name: those of the known hosts, and those that were
 * typed.
 */
export const chosen = v => [...new Set([...knownHosts().filter(x => v.hosts?.includes(x.name)).flatMap(x => x.iqns), ...v.initiators])]

const chap = (v, lun) => v.chap_user ? { chap_user: v.chap_user, chap_secret: v.chap_secret } : lun?.chap_user ? { no_chap: true } : {}

/** exportOf returns the values of these fields as the REST interface takes them. */
export const exportOf = (v, lun) => ({ ...v.access === 'all' ? { everybody: true } : { initiators: chosen(v) }, ...chap(v, lun), ...addressesOf(v.addresses, lun?.addresses) })

/** flags returns the same initiators and addresses as flags of a command. */
const flags = (v, lun) => chosen(v).map(i => ` --initiator ${shell(i)}`).join('') + addressFlags(v.addresses, lun?.addresses)

/** exportLine returns the command that makes the same export. */
const exportLine = (name, v, lun) => `pmsapp lun export ${shell(name)}${v.access === 'all' ? ' --everybody' : ''}${flags(v, lun)}` +
  (v.chap_user ? ` --chap-user ${shell(v.chap_user)}` : lun?.chap_user ? ' --no-chap' : '')

/**
 * exportedAt returns a command that creates a volume and exports it. make is the command that only creates it, and can
 * take initiators. An export to everybody, or with CHAP, needs a second command.
 */
export const exportedAt = (make, name, v) => v.access === 'none' ? make
  : isMapping(v) ? make + v.hosts.map(x => ` --host ${shell(x)}`).join('')
    : v.access === 'some' && !v.chap_user ? make + flags(v) : `${make} && ${exportLine(name, v)}`

/** @type {(volume: string, values: {hosts: string[], read_only: boolean}) => object[]} */
const mapCalls = (volume, { hosts, read_only }) => hosts.map(host => ({ path: '/v1/maps', body: { volume, host, read_only } }))

/** @type {(volume: string, values: {hosts: string[], read_only: boolean}) => string} */
const mapLines = (volume, { hosts, read_only }) =>
  hosts.map(host => `pmsapp lun map ${shell(volume)} ${shell(host)}${read_only ? ' --read-only' : ''}`).join(' && ')

/**
 * exporting is the form for the access to a volume. If the volume is exported already, the form shows the present
 * values.
 */
export const exporting = v => ({
  key: `export-${v.id}`, button: v.lun ? 'Change access' : 'Export', danger: !!v.lun,
  fields: [...accessFields(v), { name: 'paths', label: 'Paths', type: 'select', value: v.lun?.paths ?? 'virtual', when: f => !isMapping(f, v.lun), options: [
    ['virtual', 'Virtual address, which moves with the leader (usual)'], ['nodes', 'Addresses of all nodes, for hosts with multipath'],
    ['redirect', 'Address of any node, which redirects the host']] },
  { name: 'read_only', label: 'Read-only', type: 'check', value: !!v.lun?.read_only }],
  send: f => isMapping(f, v.lun) ? mapCalls(v.name, f) : ({ path: '/v1/luns', body: { volume: v.name, ...exportOf(f, v.lun), paths: f.paths, change: !!v.lun,
    ...f.read_only || v.lun?.read_only ? { read_only: f.read_only } : {} } }),
  cli: f => isMapping(f, v.lun) ? mapLines(v.name, f) : exportLine(v.name, f, v.lun) + (f.paths === (v.lun?.paths ?? 'virtual') ? '' : ` --paths ${f.paths}`) +
    (f.read_only ? ' --read-only' : v.lun?.read_only ? ' --writable' : '') + (v.lun ? ' --change' : ''),
})

const change = v => sure(`Change access to ${v.name}`,
  'Connected hosts log in again by themselves, which takes a moment. A host that you leave out loses the disk at once, and its guests get I/O errors.',
  exporting(v))

const loss = 'Hosts that use it lose this disk at once, and their guests get I/O errors. The data stays.'

const unmap = (v, m) => sure(`Remove ${v.name} from ${m.host}`, `If ${m.host} uses it, it loses this disk at once, and its guests get I/O errors. The data stays.` +
  stillReserved(m.host, v.maps.length > 1 ? [v] : []), { // The last map takes the reservation with it.
  key: `unmap-${v.id}-${m.host}`, button: 'Remove',
  send: () => ({ method: 'DELETE', path: path('maps', v.name, m.host) }), cli: () => `pmsapp lun unmap ${shell(v.name)} ${shell(m.host)}`,
})

const end = v => sure(`Stop exporting ${v.name}`, loss, {
  key: `unexport-${v.id}`, button: 'Stop exporting',
  send: () => ({ method: 'DELETE', path: path('luns', v.name) }), cli: () => `pmsapp lun unexport ${shell(v.name)}`,
})

/** exportButton exports a volume, or changes its export. A volume that is mapped to hosts gets more on their page. */
export function exportButton(v) {
  if (!want('/v1/hosts')) return '' // the form offers these hosts
  if (v.lun) return press('Change access…', () => change(v))

  return !v.maps?.length && dialogButton(`Export ${v.name}`, () => form(exporting(v)), { text: 'Export' })
}

/**
 * access is the section about hosts on the page of a volume. The page passes the function `connections` in, so that the
 * list of volumes, which needs this module, does not wait for that one.
 */
export function access(v, connections) {
  const maps = v.maps ?? [], free = !guarded(v), about = { icon: 'hosts', key: 'access' }
  if (!v.lun && !maps.length) return card('Access', about, h('p', { class: 'empty' }, 'No host can use this volume yet.'))

  const actions = [!v.belongs_to && setUpButton({ volume: v.name, hosts: maps.map(m => m.host) }), v.lun && free && press('Stop exporting…', () => end(v))]
  return card('Access', { ...about, actions },
    v.belongs_to && h('p', { class: 'hint' }, `${systemOf(v.belongs_to)} connects its hosts to this volume by itself.`),
    connections(v.name),
    maps.map(m => h('p', { 'data-key': m.host }, `Host ${m.host}, as LUN ${m.lun}${m.read_only ? ', read-only' : ''}. `, free && press('Remove…', () => unmap(v, m)))),
    v.lun && h('p', { class: 'where' }, 'Exported to ', and(v.lun.initiators) || (v.lun.addresses ? 'every host' : 'every host in the network'), from(v.lun.addresses),
      v.lun.read_only ? ', read-only.' : '.', v.lun.chap_user && ` CHAP user: ${v.lun.chap_user}.`),
    logins(v))
}

/**
 * reservation is the card on the page of a volume. There is none unless hosts use SCSI reservations.
 * @param {import('../api_types.js').Volume} volume
 */
export const reservation = ({ reservation: r }) => r && card('SCSI reservation', { icon: 'hosts', key: 'reservation' },
  h('p', {}, r.type ? `Held by ${and(r.holders ?? [])} (${r.type}). Only hosts can release, preempt or clear it.` : 'No host holds a reservation.'),
  r.registered && table('Registered keys', ['Registered host', 'Key', 'Paths'], r.registered.map(x => ({
    key: `${x.initiator} ${x.key}`, cells: [x.host ?? x.initiator, x.key, x.paths.join(', ')] })), ''))

/** stillReserved ends the text of a dialog that takes volumes from a host. It is empty unless the host is a holder. */
export function stillReserved(host, volumes) {
  const held = volumes.filter(v => v.reservation?.holders?.includes(host)).map(v => v.name)

  return held.length ? ` ${host} keeps the SCSI reservation of ${and(held)}, so other hosts may be unable to write until one of them preempts or clears it.` : ''
}
