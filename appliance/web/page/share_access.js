// @ts-check
// Who may use a share: its clients, the owner of its top folder, and the locks of clients.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { hintLine, table } from './parts.js'
import { asks, editing, form } from './form.js'
import { dialogButton } from './dialog.js'
import * as rules from './rules.js'
import { card } from './widgets.js'
import { connections } from './connections.js'
import { setUpButton } from './host_script.js'
import { guarded } from './owner_guard.js'

/** @import { Share, ShareLock, ShareOwner, ShareRule } from '../api_types.js' */
/** @import { Values } from './guide.js' */

/** everybody is the mode of a folder in which everybody may make files, and delete only their own. */
export const everybody = '1777'

/**
 * ownerFields are the fields for the owner and the mode of a folder. now has their first values.
 * @type {(now: ShareOwner, when?: (f: Values) => boolean) => object[]}
 */
export const ownerFields = (now, when) => [
  { name: 'owner', label: 'Owner', value: now.owner, when, hint: 'The numbers of a user and a group on the clients, such as 1000:100',
    check: (/** @type {string} */ s) => /^\d+(:\d+)?$/.test(s) ? '' : 'Type numbers, such as 1000:100. The command id on a client prints them.' },
  { name: 'mode', label: 'Mode', value: now.mode, when, hint: `As for chmod. With 2775 the group may write, and with ${everybody} everybody.`,
    check: (/** @type {string} */ s) => /^[0-7]{3,4}$/.test(s) ? '' : 'Type three or four digits from 0 to 7.' }]

/** @type {(f: ShareOwner) => string} */
export const ownerFlags = f => ` --owner ${shell(f.owner || 'UID:GID')} --mode ${shell(f.mode || 'MODE')}`

/** @param {Share} s */
export const ownerButton = s => s.owner && dialogButton(`Owner of the top folder of ${s.name}`, () => form(editing(now => ({
  key: `owner-${s.id}`, button: 'Change owner', fields: ownerFields(now),
  send: (/** @type {Values} */ f) => ({ path: path('shares', s.name, 'owner'), body: f }),
  cli: (/** @type {Values} */ f) => `pmsapp share set ${shell(s.name)}${ownerFlags(f)}`,
}), s, '/v1/shares', (/** @type {Share[]} */ all) => all.find(x => x.id === s.id))), { text: 'Owner of the top folder' })

/** @param {Share} s */
export const allowButton = s => dialogButton(`Allow clients to mount ${s.name}`, () => allow(s), { text: 'Allow clients' })

/** @param {Share} s */
export const clients = s => card('Access', { icon: 'hosts', key: 'access', actions: s.rules.length > 0 && s.servers.length > 0 && setUpButton({ volume: s.name }) },
  s.rules.length > 0 && connections(s.name),
  table('Clients', ['Client', 'Permission', 'Root user', 'Ports', ''], s.rules.map(r => ({ key: r.client, cells: [
    r.client, r.read_only ? 'read' : 'read and write', describeSquash(r), r.secure ? 'below 1024' : 'any', !guarded(s) && revoke(s, r)] })),
  'No client can mount this share yet.'))

/** @param {ShareRule} r */
const describeSquash = r => r.squash === 'none' ? 'stays root' : ['squashed', r.squash === 'all' && hintLine('So are all other users.')]

/** @type {(s: Share, r: ShareRule) => any} */
const revoke = (s, r) => asks({ text: 'Remove', key: `rule-end-${s.id}-${r.client}`, title: `Remove the access of ${r.client} to ${s.name}`,
  says: 'What this client has open there fails at once, and its guests get I/O errors. The files stay.',
  change: { path: path('shares', s.name, 'unexport'), body: { clients: [r.client] } }, cli: `pmsapp share unexport ${shell(s.name)} --client ${shell(r.client)}` })

/**
 * isForPeople tells whether others than root may write to the top folder of a share.
 * @type {(s: Share) => boolean}
 */
const isForPeople = s => !!s.owner && (s.owner !== '0:0' || s.mode === everybody)

/** @type {(s: Share) => any} */
const allow = s => form({
  key: `rules-${s.id}`, button: 'Allow',
  fields: [{ name: 'clients', label: 'Addresses', type: 'lines', check: rules.needed, hint: 'Such as 192.168.1.21 or 192.168.1.0/24, one on each line' },
    { name: 'squash', label: 'Root user of the client', type: 'select', value: isForPeople(s) ? 'root' : 'none', options: [['none', 'Stays root (hypervisors need that)'], ['root', 'Becomes nobody (root squash)']] },
    { name: 'read_only', label: 'Read-only', type: 'check' },
    { name: 'insecure', label: 'Allow ports of 1024 and above', type: 'check', hint: "macOS' Finder needs that. Any user of a client can then claim to be another." }],
  send: (/** @type {Values} */ { insecure, ...f }) => ({ path: path('shares', s.name, 'rules'), body: { ...f, secure: !insecure } }),
  cli: (/** @type {Values} */ f) => `pmsapp share export ${shell(s.name)}${f.clients.map((/** @type {string} */ c) => ` --client ${shell(c)}`).join('')} --squash ${f.squash}${f.read_only ? ' --read-only' : ''}${f.insecure ? ' --insecure' : ' --secure'}`,
})

/** @type {(l: ShareLock) => string} */
const called = l => l.name ? `${l.name} (${l.client})` : l.client

/**
 * formerLocks offers to free the locks by which a client shuts itself out. `by` is its address or name.
 * @type {(s: Share, host: string, by: string) => any}
 */
const formerLocks = (s, host, by) => [
  hintLine('Some locks seem to be from before its restart. Run sm-notify -f there, or free them here.'),
  asks({
    text: 'Free the former locks', key: `former-${s.id}-${host}`, title: `Free the former locks of ${host}`,
    says: 'Do this only if that host has restarted. The locks that it has got since then stay.',
    change: { path: path('shares', s.name, 'unlock'), body: { clients: [by], before_restart: true } },
    cli: `pmsapp share unlock ${shell(s.name)} --client ${shell(by)} --before-restart`,
  })]

/**
 * locks shows the locked files by client. If a client has died, its locks keep other hosts from opening its files.
 * Several clients may have the same address. Then locks are freed by the client's name, and for all clients with this
 * name; the question lists them.
 * @type {(s: Share) => any}
 */
export function locks(s) {
  /** @type {ShareLock[] | null} */
  const list = want(path('shares', s.name, 'locks'))
  if (!Array.isArray(list) || !list.length) return ''
  return h('section', {}, h('h2', {}, 'Locked files'), table('Locked files', ['Client', 'Files', ''], [...new Set(list.map(called))].map(host => {
    const its = list.filter(l => called(l) === host), files = [...new Set(its.map(l => l.file))], { client, name } = its[0]
    const by = name && list.some(l => l.client === client && l.name !== name) ? name : client
    const freed = new Set(list.filter(l => l.client === by || l.name?.toLowerCase() === by.toLowerCase()).map(called))
    return { key: host, cells: [[host, its.some(l => l.before_restart) && formerLocks(s, host, by)], and(files.length > 4 ? [...files.slice(0, 3), `${files.length - 3} more`] : files), asks({ text: 'Unlock', key: `unlock-${s.id}-${host}`, title: `Unlock the files of ${and([...freed])}`,
      says: 'Do this only if that host is off and stays off. If two hosts write to one file, the file is corrupted.', change: { path: path('shares', s.name, 'unlock'), body: { clients: [by] } },
      cli: `pmsapp share unlock ${shell(s.name)} --client ${shell(by)}` })] }
  })))
}
