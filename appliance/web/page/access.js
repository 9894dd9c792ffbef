// Which hosts may use a volume: the fields of forms for that, and the dialogs that take it away.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, initiatorsIn, shell } from './format.js'
import { press, table } from './parts.js'
import { asks, editing, form, sure } from './form.js'
import * as rules from './rules.js'
import { setUpButton } from './host_script.js'
import { addressField, addressFlags, addressesOf, from } from './source_addresses.js'
import { guarded } from './owner_guard.js'
import { card } from './widgets.js'
import { logins } from './sessions.js'
import { knownHosts } from './volume_columns.js'
import { systemOf } from './volume_owners.js'
import { dialogButton } from './dialog.js'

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
 * @typedef {import('../api_types.js').LUN} LUN
 * @typedef {{access: string, hosts?: string[], initiators: string[], own_target?: boolean, addresses: string[],
 *   chap_user: string, chap_secret: string, read_only?: boolean}} Values what is typed into the fields for access
 */

/**
 * ownRuleOf returns the initiators and addresses that an export admits apart from its hosts.
 * @param {LUN} [lun]
 */
const ownRuleOf = lun => lun?.hosts ? { initiators: lun.other_initiators ?? [], addresses: lun.other_addresses }
  : { initiators: lun?.initiators ?? [], addresses: lun?.addresses }

/** @type {(initiator: string) => string | undefined} */
const hostOf = initiator => knownHosts().find(x => x.iqns.includes(initiator.toLowerCase()))?.name

/**
 * others returns the typed initiators that belong to none of the ticked hosts.
 * @param {Values} v
 */
const others = v => v.initiators.filter(i => !v.hosts?.includes(hostOf(i)))

/**
 * hasOwnRule tells whether the export admits anybody who is not a ticked host, and so needs addresses or CHAP.
 * @param {Values} v
 */
const hasOwnRule = v => v.access !== 'none' && (!v.hosts?.length || others(v).length > 0)

/** @param {Values} v */
const admitsSeveral = v => v.access === 'all' || (v.hosts?.length ?? 0) + others(v).length > 1

/**
 * accessFields are the fields that say which hosts may use a volume. lun is the present export, if there is one.
 * mayNone allows the answer that no host may use it yet, which is only for new volumes. An empty list of hosts is an
 * error, because it would open the volume to everybody.
 */
export function accessFields({ lun, mayNone }) {
  const hosts = knownHosts(), own = ownRuleOf(lun), some = v => v.access === 'some'
  return [
    { name: 'access', label: 'Access', type: 'select', value: lun && !lun.initiators.length ? 'all' : mayNone ? 'none' : 'some',
      options: [...mayNone ? [['none', 'No host yet']] : [], ['some', 'These hosts'], ['all', 'Every host in the network']] },
    ...hosts.length ? [{ name: 'hosts', label: 'Known hosts', type: 'ticks', when: some, value: lun?.hosts ?? [], options: hosts.map(x => [x.name, x.name]),
      hint: 'Each logs in with its own initiators, CHAP secret and addresses. To include a further host, add it under "Hosts".', check: () => '' }] : [],
    { name: 'initiators', label: hosts.length ? 'Other initiators' : 'Initiators', type: 'lines', read: initiatorsIn, when: some, optional: hosts.length > 0,
      value: own.initiators.join('\n'),
      check: (list, v) => list.length || v.hosts?.length ? rules.initiators(list) : 'Name at least one host. To let everybody in, choose "Every host in the network".',
      hint: initiatorsHint },
    { name: 'shared', type: 'note', label: sharingAdvice, when: v => admitsSeveral(v) && !v.read_only },
    { name: 'known', type: 'note', label: 'One of these initiators belongs to a known host. Tick that host, so that its CHAP secret and addresses hold.',
      when: v => others(v).some(hostOf) },
    ...lun || !hosts.length ? [] : [{ name: 'own_target', label: 'Give it a target of its own', type: 'check', when: v => some(v) && !hasOwnRule(v),
      hint: 'Otherwise it is one more LUN of the target that these hosts have.' }],
    { name: 'only_others', type: 'note', label: 'The following addresses and CHAP hold only for the other initiators.',
      when: v => v.hosts?.length > 0 && hasOwnRule(v) },
    addressField(others, own.addresses, hasOwnRule),
    { name: 'open', type: 'note', label: 'Every machine in the network can then read and overwrite this volume.',
      when: v => v.access === 'all' && !v.chap_user && !v.addresses.length },
    ...chapFields(lun?.chap_user, hasOwnRule)]
}

/**
 * isMapping tells whether the values of these fields map the volume to known hosts, and give it no target of its own.
 * @param {Values} values
 * @param {LUN} [lun] the present export
 */
export const isMapping = (values, lun) => !lun && values.access === 'some' && !hasOwnRule(values) && !values.own_target

const chap = (v, lun) => v.chap_user ? { chap_user: v.chap_user, chap_secret: v.chap_secret } : lun?.chap_user ? { no_chap: true } : {}

/**
 * exportOf returns the values of these fields as the REST interface takes them.
 * @param {Values} v
 * @param {LUN} [lun] the present export
 */
export function exportOf(v, lun) {
  const hosts = v.hosts?.length ? { hosts: v.hosts } : {}
  if (!hasOwnRule(v)) return { ...hosts, ...lun ? { only_hosts: true } : {} }

  return { ...v.access === 'all' ? { everybody: true } : { ...hosts, initiators: others(v) }, ...chap(v, lun), ...addressesOf(v.addresses, ownRuleOf(lun).addresses) }
}

/** @param {Values} v */
const hostFlags = v => (v.hosts ?? []).map(x => ` --host ${shell(x)}`).join('')

/** flags returns the same hosts, initiators and addresses as flags of a command. */
const flags = (v, lun) => hostFlags(v) + (!hasOwnRule(v) ? lun ? ' --only-hosts' : ''
  : others(v).map(i => ` --initiator ${shell(i)}`).join('') + addressFlags(v.addresses, ownRuleOf(lun).addresses))

/** exportLine returns the command that makes the same export. */
const exportLine = (name, v, lun) => `pmsapp lun export ${shell(name)}${v.access === 'all' ? ' --everybody' : ''}${flags(v, lun)}` +
  (v.chap_user ? ` --chap-user ${shell(v.chap_user)}` : lun?.chap_user && hasOwnRule(v) ? ' --no-chap' : '')

/**
 * exportedAt returns a command that creates a volume and exports it. make is the command that only creates it, and can
 * take hosts and initiators. An export to everybody, or with CHAP, needs a second command.
 */
export const exportedAt = (make, name, v) => v.access === 'none' ? make
  : isMapping(v) ? make + hostFlags(v)
    : v.access === 'some' && !v.chap_user ? make + (v.hosts?.length ? ' --own-target' : '') + flags(v) : `${make} && ${exportLine(name, v)}`

/**
 * mapCall gives a volume to hosts in one call, whether it has a target of its own or not.
 * @type {(volume: string, values: {hosts: string[], read_only?: boolean}) => object}
 */
export const mapCall = (volume, { hosts, read_only }) =>
  ({ path: '/v1/maps', body: { volume, ...hosts.length === 1 ? { host: hosts[0] } : { hosts }, read_only } })

/** @type {(volume: string, values: {hosts: string[], read_only?: boolean}) => string} */
export const mapLine = (volume, { hosts, read_only }) =>
  `pmsapp lun map ${[volume, ...hosts.length ? hosts : ['HOST']].map(x => shell(x)).join(' ')}${read_only ? ' --read-only' : ''}`

/**
 * exporting is the form for the access to a volume. If the volume is exported already, the form shows the present
 * values.
 */
export const exporting = v => ({
  key: `export-${v.id}`, button: v.lun ? 'Change access' : 'Export', danger: !!v.lun,
  fields: [...accessFields(v), { name: 'paths', label: 'Paths', type: 'select', value: v.lun?.paths ?? 'virtual', when: f => !isMapping(f, v.lun),
    hint: knownHosts().length > 0 && 'With the first choice, known hosts keep their own paths.', options: [
      ['virtual', 'Virtual address, which moves with the leader (usual)'], ['nodes', 'Addresses of all nodes, for hosts with multipath'],
      ['redirect', 'Address of any node, which redirects the host']] },
  { name: 'read_only', label: 'Read-only', type: 'check', value: !!v.lun?.read_only }],
  send: f => isMapping(f, v.lun) ? mapCall(v.name, f) : ({ path: '/v1/luns', body: { volume: v.name, ...exportOf(f, v.lun), paths: f.paths, change: !!v.lun,
    ...f.read_only || v.lun?.read_only ? { read_only: f.read_only } : {} } }),
  cli: f => isMapping(f, v.lun) ? mapLine(v.name, f) : exportLine(v.name, f, v.lun) + (f.paths === (v.lun?.paths ?? 'virtual') ? '' : ` --paths ${f.paths}`) +
    (f.read_only ? ' --read-only' : v.lun?.read_only ? ' --writable' : '') + (v.lun ? ' --change' : ''),
})

/**
 * hostsOf returns the access of the hosts that have a volume by name.
 * @param {import('../api_types.js').Volume} v
 */
const hostsOf = v => v.lun?.host_luns ?? v.maps ?? []

/**
 * scriptHosts names the hosts and initiators of a volume that may need a script of their own. The empty name stands for
 * all initiators of an export without hosts, whose scripts differ only if they have timeouts of their own.
 */
export function scriptHosts(v) {
  const hosts = hostsOf(v).map(m => m.host)
  const { initiators } = ownRuleOf(v.lun)
  if (hosts.length) return [...hosts, ...initiators]

  return initiators.length > 1 ? ['', ...initiators] : []
}

/**
 * mayGet tells whether a volume can be given to a host that lacks it. An export to any name has no list to add it to.
 * @param {import('../api_types.js').Volume} v
 * @param {string} host
 */
export const mayGet = (v, host) => !hostsOf(v).some(m => m.host === host) && !(v.lun && (v.belongs_to || !v.lun.initiators.length))

export const sharingAdvice = 'Several hosts can then use this volume. Share it between hosts only with a cluster file system, such as VMFS, or with LVM of one Proxmox cluster. Otherwise they corrupt its data.'

/**
 * hasSeveralHosts tells whether more than one host or initiator may use a volume.
 * @param {import('../api_types.js').Volume} v
 */
export const hasSeveralHosts = v => scriptHosts(v).length > 1 || v.lun?.initiators.length === 0

/** @type {(v: import('../api_types.js').Volume, names: string[]) => void} */
const addHosts = (v, names) => sure(`Add a host to ${v.name}`, sharingAdvice, {
  key: `add-hosts-${v.id}`, button: 'Add host', danger: false, fields: [
    { name: 'hosts', label: 'Hosts', type: 'ticks', options: names.map(name => [name, name]), value: names.filter(name => names.length === 1 || v.lun?.known_hosts?.includes(name)),
      check: ticked => ticked.length ? '' : 'Tick at least one host.' },
    { name: 'read_only', label: 'Read-only', type: 'check' }],
  send: f => mapCall(v.name, f), cli: f => mapLine(v.name, f),
})

/** @type {(v: import('../api_types.js').Volume, m: import('../api_types.js').Map) => any} */
const writingButton = (v, m) => !v.lun?.read_only && asks({
  text: m.read_only ? 'Allow writes' : 'Make read-only', key: `writing-${v.id}-${m.host}`,
  title: m.read_only ? `Let ${m.host} write to ${v.name}` : `Make ${v.name} read-only for ${m.host}`,
  says: m.read_only ? ['The host may have to rescan before it writes.', ...hasSeveralHosts(v) ? [sharingAdvice] : []]
    : 'The host logs in again by itself. Its guests then get I/O errors when they write to this disk.',
  change: { path: '/v1/maps', body: { volume: v.name, host: m.host, change: true, read_only: !m.read_only } },
  cli: `${mapLine(v.name, { hosts: [m.host], read_only: !m.read_only })} --change` })

const change = v => sure(`Change access to ${v.name}`,
  'Connected hosts log in again by themselves, which takes a moment. A host that you leave out loses the disk at once, and its guests get I/O errors.',
  editing(exporting, v, '/v1/status', s => s.volumes.find(x => x.id === v.id && x.lun)))

const loss = 'Hosts that use it lose this disk at once, and their guests get I/O errors. The data stays.'

const unmap = (v, m) => sure(`Remove ${v.name} from ${m.host}`, `If ${m.host} uses it, it loses this disk at once, and its guests get I/O errors. The data stays.` +
  stillReserved(m.host, hostsOf(v).length > 1 || v.lun?.other_initiators ? [v] : []), { // The last map takes the reservation with it.
  key: `unmap-${v.id}-${m.host}`, button: 'Remove',
  send: () => ({ method: 'DELETE', path: path('maps', v.name, m.host) }), cli: () => `pmsapp lun unmap ${shell(v.name)} ${shell(m.host)}`,
})

const end = v => sure(`Stop exporting ${v.name}`, loss, {
  key: `unexport-${v.id}`, button: 'Stop exporting',
  send: () => ({ method: 'DELETE', path: path('luns', v.name) }), cli: () => `pmsapp lun unexport ${shell(v.name)}`,
})

/** exportButton exports a volume, or changes its export. */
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
  const maps = hostsOf(v), own = ownRuleOf(v.lun), free = !guarded(v), about = { icon: 'hosts', key: 'access' }
  if (!v.lun && !maps.length) return card('Access', about, h('p', { class: 'empty' }, 'No host can use this volume yet.'))

  const further = knownHosts().map(x => x.name).filter(name => mayGet(v, name))
  const actions = [!v.belongs_to && setUpButton({ volume: v.name, hosts: scriptHosts(v) }),
    free && further.length > 0 && press('Add a host…', () => addHosts(v, further)), v.lun && free && press('Stop exporting…', () => end(v))]
  return card('Access', { ...about, actions },
    v.belongs_to && h('p', { class: 'hint' }, `${systemOf(v.belongs_to)} connects its hosts to this volume by itself.`),
    connections(v.name),
    maps.map(m => h('p', { 'data-key': m.host }, `Host ${m.host}, as LUN ${m.lun}${m.chap_user ? ', with CHAP' : ''}${m.read_only ? ', read-only' : ''}. `,
      free && writingButton(v, m), ' ', free && press('Remove…', () => unmap(v, m)))),
    v.lun && (!v.lun.hosts || own.initiators.length > 0) && h('p', { class: 'where' }, 'Exported to ', and(own.initiators) || (own.addresses ? 'every host' : 'every host in the network'), from(own.addresses),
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
