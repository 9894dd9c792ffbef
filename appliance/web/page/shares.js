// The list of shares, and the page of each.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, count, parseSize, shell } from './format.js'
import { badge, fold, press, table, trouble } from './parts.js'
import { nfsOn } from './nfs_enable.js'
import { may } from './roles.js'
import { asks, form } from './form.js'
import * as rules from './rules.js'
import { setUpButton } from './host_script.js'
import { history } from './history.js'
import { snapshots } from './snapshots.js'
import { trace } from './trace.js'
import { remove, replicas, resize, suspended, waits } from './volumes.js'
import { card, heading, nothing } from './widgets.js'
import { list } from './list.js'
import { columns, filters, keyFigures, loadRange, stateOf, textOf } from './volume_columns.js'
import { isActive, ownerKey, volumeHref as href } from './volume_owners.js'
import { guarded, ownerNote } from './owner_guard.js'
import { together } from './volume_list.js'
import { backupsOf } from './backup_list.js'
import { files } from './share_files.js'
import { liveFiles, liveFilesHref } from './share_live_files.js'
import { ownWarnings } from './subject_warnings.js'
import { overSubscription } from './room.js'
import { changeClass, newClass } from './pool_classes.js'

export function shares() {
  const all = want('/v1/shares'), s = want('/v1/status')
  if (!all || !s) return h('p', {}, 'Loading …')
  if (all.refused) return trouble(all.refused)
  const clients = x => `for ${x.rules.map(r => r.client).join(', ') || 'no client'}`
  return h('div', { class: 'listed' }, heading('Shares', { tabs: 'volumes' }), nfsOn(s), fold('new-share', 'Create a share', () => create(s)),
    h('section', { 'data-key': 'shares' }, !all.length ? nothing('shares', 'There are no shares yet. A share is a directory that hosts mount by NFS.')
      : list(all, { caption: 'Shares', key: x => x.id, name: x => x.name, group: ownerKey, text: x => `${textOf(x)} ${clients(x)}`,
        columns: columns(s, x => [clients(x), x.class].filter(Boolean).join(' · ')), filters: filters(s), tools: loadRange(), actions: together(s) })))
}

/** everybody is the mode of a folder in which everybody may make files, and delete only their own. */
const everybody = '1777'

/** ownerFields are the fields for the owner and the mode of a share's top folder. now has their first values. */
const ownerFields = (now, when) => [
  { name: 'owner', label: 'Owner', value: now.owner, when, hint: 'The numbers of a user and a group on the clients, such as 1000:100',
    check: s => /^\d+(:\d+)?$/.test(s) ? '' : 'Type numbers, such as 1000:100. The command id on a client prints them.' },
  { name: 'mode', label: 'Mode', value: now.mode, when, hint: `As for chmod. With 2775 the group may write, and with ${everybody} everybody.`,
    check: s => /^[0-7]{3,4}$/.test(s) ? '' : 'Type three or four digits from 0 to 7.' }]

const ownerFlags = f => ` --owner ${shell(f.owner || 'UID:GID')} --mode ${shell(f.mode || 'MODE')}`

/** owner is the form that changes who may make files in the top folder of a share. */
const owner = s => form({
  key: `owner-${s.id}`, button: 'Change owner', fields: ownerFields(s),
  send: f => ({ path: path('shares', s.name, 'owner'), body: f }), cli: f => `pmsapp share set ${shell(s.name)}${ownerFlags(f)}`,
})

function create(s) {
  const room = overSubscription(), kind = newClass(s)
  return form({
    key: 'create-share', button: 'Create share',
    fields: [{ name: 'name', label: 'Name', check: rules.volumeName }, { name: 'size', label: 'Size', type: 'size', check: rules.size, hint: 'Such as 200G' }, room.field,
      { name: 'replicas', label: 'Replicas', type: 'select', value: '2', options: [['1', '1'], ['2', '2'], ['3', '3']] }, kind.field,
      { name: 'users', label: 'Used by', type: 'select', value: 'hypervisors', options: [['hypervisors', 'Hypervisors, which keep disks there as root'], ['people', 'People, who may all make files there'], ['owner', 'One user or group']] },
      ...ownerFields({ mode: '2775' }, f => f.users === 'owner')],
    send: f => ({ path: '/v1/shares', body: { name: f.name, size: parseSize(f.size), replicas: Number(f.replicas), ...kind.body(f), ...room.body(f),
      ...f.users === 'people' ? { mode: everybody } : f.users === 'owner' ? { owner: f.owner, mode: f.mode } : {} } }),
    cli: f => `pmsapp share create ${shell(f.name || 'NAME')} --size ${f.size ? shell(f.size) : 'SIZE'} --replicas ${f.replicas}${kind.flag(f)}${room.flag(f)}${f.users === 'owner' ? ownerFlags(f) : ` --for ${f.users}`}`,
    more: room.more,
    done: made => { location.hash = href({ ...made, share: true }) },
  })
}

/** share shows a single share or, if the address goes on, the files that it had at some time. */
export function share(name, ...more) {
  if (more[0] === 'files') return liveFiles(name, more.slice(1).filter(Boolean))
  if (more.length > 1) return files(name, ...more)
  const found = want(path('shares', name)), status = want('/v1/status'), back = ['#/shares', 'Shares']
  if (!found) return h('p', {}, 'Loading …')
  if (found.refused) return h('div', {}, heading(name, { back }), trouble(found.refused))
  const s = { ...found, share: true }, free = !guarded(s)
  if (!isActive(s)) return suspended(s, status, back)
  return h('div', { 'data-key': s.id }, heading(s.name, { back, badge: badge(...stateOf(s)), says: s.used || s.files > 1 ? count(s.files, 'file') : 'The share is empty.' }), ownerNote(s), waits(s),
    ownWarnings(s.alerts, status),
    s.servers.length ? (s.warnings ?? []).map(w => h('p', { class: 'note bad' }, w)) : nfsOn(status ?? {}), keyFigures([s], status),
    may('operator') && !s.restoring && h('p', {}, h('a', { class: 'button', href: liveFilesHref(s.name) }, 'Upload and download files')),
    card('Access', { icon: 'hosts', key: 'access' }, table('Clients', ['Client', 'Permission', 'Root user', ''], s.rules.map(r => ({ key: r.client, cells: [
      r.client, r.read_only ? 'read' : 'read and write', r.squash === 'none' ? 'stays root' : 'squashed', free ? revoke(s, r) : ''] })), 'No client can mount this share yet.'),
    free && fold(`rule-${s.id}`, 'Allow clients', () => allow(s)), s.rules.length && s.servers.length ? h('p', {}, setUpButton({ volume: s.name })) : ''), locks(s), snapshots(s), backupsOf(s),
    history(path('volumes', s.name, 'history')), trace(s), replicas(s),
    may('operator') && card('Settings', { icon: 'settings', key: 'settings' }, free && resize(s), changeClass(s, status),
      s.owner ? fold(`top-${s.id}`, 'Owner of the top folder', () => owner(s)) : '',
      free && h('p', {}, s.rules.length ? 'To delete the share, remove all its clients first.' : press('Delete…', () => remove(s), true))))
}

const revoke = (s, r) => asks({ text: 'Remove', key: `rule-end-${s.id}-${r.client}`, title: `Remove the access of ${r.client} to ${s.name}`,
  says: 'What this client has open there fails at once, and its guests get I/O errors. The files stay.',
  change: { path: path('shares', s.name, 'unexport'), body: { clients: [r.client] } }, cli: `pmsapp share unexport ${shell(s.name)} --client ${shell(r.client)}` })

/** isForPeople tells whether others than root may write to the top folder of a share. */
const isForPeople = s => !!s.owner && (s.owner !== '0:0' || s.mode === everybody)

/** nobody is the user and the group that root becomes. A rule that does not name them has 0, and root stays root. */
const nobody = 65534

const allow = s => form({
  key: `rules-${s.id}`, button: 'Allow',
  fields: [{ name: 'clients', label: 'Addresses', type: 'lines', check: rules.needed, hint: 'Such as 192.168.1.21 or 192.168.1.0/24, one on each line' },
    { name: 'squash', label: 'Root user of the client', type: 'select', value: isForPeople(s) ? 'root' : 'none', options: [['none', 'Stays root (hypervisors need that)'], ['root', 'Becomes nobody (root squash)']] },
    { name: 'read_only', label: 'Read-only', type: 'check' }],
  send: f => ({ path: path('shares', s.name, 'rules'), body: { ...f, anon_uid: nobody, anon_gid: nobody } }),
  cli: f => `pmsapp share export ${shell(s.name)}${f.clients.map(c => ` --client ${shell(c)}`).join('')} --squash ${f.squash}${f.read_only ? ' --read-only' : ''}`,
})

const called = l => l.name ? `${l.name} (${l.client})` : l.client

/**
 * locks shows the locked files by client. If a client has died, its locks keep other hosts from opening its files.
 * Several clients may have the same address. Then locks are freed by the client's name, and for all clients with this
 * name; the question lists them.
 */
function locks(s) {
  const list = want(path('shares', s.name, 'locks'))
  if (!Array.isArray(list) || !list.length) return ''
  return h('section', {}, h('h2', {}, 'Locked files'), table('Locked files', ['Client', 'Files', ''], [...new Set(list.map(called))].map(host => {
    const its = list.filter(l => called(l) === host), files = [...new Set(its.map(l => l.file))], { client, name } = its[0]
    const by = name && list.some(l => l.client === client && l.name !== name) ? name : client
    const freed = new Set(list.filter(l => l.client === by || l.name?.toLowerCase() === by.toLowerCase()).map(called))
    return { key: host, cells: [host, and(files.length > 4 ? [...files.slice(0, 3), `${files.length - 3} more`] : files), asks({ text: 'Unlock', key: `unlock-${s.id}-${host}`, title: `Unlock the files of ${and([...freed])}`,
      says: 'Do this only if that host is off and stays off. If two hosts write to one file, the file is corrupted.', change: { path: path('shares', s.name, 'unlock'), body: { clients: [by] } },
      cli: `pmsapp share unlock ${shell(s.name)} --client ${shell(by)}` })] }
  })))
}
