// The page of a volume.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and, bytes, flagSize, parseSize, shell, span, time } from './format.js'
import { badge, bar, fold, line, press, table } from './parts.js'
import { may } from './roles.js'
import { asks, form, notice, sure, typed } from './form.js'
import * as rules from './rules.js'
import { card, heading } from './widgets.js'
import { scratch } from './space_settings.js'
import { access } from './access.js'
import { connected } from './sessions.js'
import { clone, snapshots } from './snapshots.js'
import { history } from './history.js'
import { trace } from './trace.js'
import { overSubscription } from './room.js'
import { changeClass, classOf } from './pool_classes.js'
import { isAvailable, keyFigures, stateOf } from './volume_columns.js'
import { isActive, nameOf, volumeHref as href } from './volume_owners.js'
import { guarded, ownerNote, suspensionNote, whose } from './owner_guard.js'
import { opens } from './guide_links.js'
import { jobBar } from './backup_jobs.js'
import { backupsOf } from './backup_list.js'
import { guest } from './guest.js'
import { resumeUpload } from './volume_upload.js'
import { confirmDownload } from './download.js'
import { absence } from './status_colors.js'
import { ownWarnings } from './subject_warnings.js'

/** volume shows a single volume, with everything that can be done to it. Guests have addresses among the volumes. */
export function volume(name, scope) {
  if (name.startsWith('guest:')) return guest(name.slice('guest:'.length), scope)
  const s = want('/v1/status'), back = ['#/volumes', 'Volumes']
  if (!s || s.refused) return h('p', {}, 'Loading …')
  const v = s.volumes.find(x => x.name === name)
  if (!v) return h('div', {}, heading(name, { back }), h('p', {}, 'There is no volume with this name.'))
  if (!isActive(v)) return suspended(v, s, back)
  if (v.importing) return unfinishedImport(v, s, back)
  return h('div', { 'data-key': v.id }, heading(v.name, { back, badge: badge(...stateOf(v)), says: v.note }), ownerNote(v),
    waits(v), ownWarnings(v.alerts, s), alone(v, s), keyFigures([v], s),
    h('div', { class: 'cards', 'data-key': 'where' }, replicas(v), card('Details', { icon: 'info', class: 'facts' }, h('dl', {}, served(v, s),
      classOf(v) ? [h('dt', {}, 'Class'), h('dd', {}, classOf(v))] : '',
      v.logical_block ? [h('dt', {}, 'Sector size'), h('dd', {}, `${v.logical_block} bytes`)] : '',
      h('dt', {}, 'Durability'),
      h('dd', {}, v.durability === 'memory' ? 'a write is acknowledged when every replica has it in memory' : 'a write is acknowledged when every replica has it on disk'),
      origin(v), scratch(v),
      v.guests && [h('dt', {}, 'Guests'), h('dd', {}, v.guests.map(name => h('div', {}, h('bdi', {}, name))))],
      v.labels && [h('dt', {}, 'Labels'), h('dd', {}, Object.entries(v.labels).map(([key, value]) => h('div', {}, h('bdi', {}, `${key}=${value}`))))],
      v.scrub?.last ? [h('dt', {}, 'Last scrub'), h('dd', {}, new Date(v.scrub.last.ended).toLocaleDateString())] : ''))),
    access(v), history(path('volumes', v.name, 'history')), trace(v), snapshots(v), backupsOf(v), settings(v, s))
}

/**
 * unfinishedImport shows a volume that is being imported, which can only be completed or deleted.
 * @type {(v: any, s: any, back: string[]) => any}
 */
const unfinishedImport = (v, s, back) => h('div', { 'data-key': v.id }, heading(v.name, { back, badge: badge(...stateOf(v)), says: v.note }), waits(v), ownWarnings(v.alerts, s),
  card('Import', { icon: 'info', key: 'import' },
    h('p', {}, 'No host can use this volume until ', h('bdi', {}, v.importing.source), ` is imported. The last progress was at ${time(v.importing.active)}.`),
    h('p', {}, bar(`Import of ${v.name}`, v.importing.offset, v.size)),
    h('p', {}, 'If the import was interrupted, repeat its command, resume the upload, or delete the volume. ', press('Delete…', () => remove(v), true)),
    fold(`resume-${v.id}`, 'Resume the upload', () => resumeUpload(v))), replicas(v))

/**
 * suspended shows a standby volume, or a demoted volume or share, with only the changes that these allow.
 * @type {(v: any, s: any, back: string[]) => any}
 */
export const suspended = (v, s, back) => h('div', { 'data-key': v.id }, heading(nameOf(v), { back, badge: badge(...stateOf(v)), says: v.note }),
  suspensionNote(v), waits(v), ownWarnings(v.alerts, s), keyFigures([v], s), replicas(v), snapshots(v),
  v.standby_of && may('operator') && card('Settings', { icon: 'settings', key: 'settings' }, adding(v, s), changeClass(v, s),
    h('p', {}, scrub(v), ' ', isLeftOver(v, s) && press('Delete…', () => remove(v), true))))

/**
 * isLeftOver tells whether a standby volume can be deleted, because neither a primary nor a recovery point needs it.
 * @type {(v: any, s: any) => boolean}
 */
const isLeftOver = (v, s) => !['standby', 'promoting'].includes(s.standby?.role) &&
  !!want(path('volumes', v.name, 'snapshots'))?.every?.(x => x.by !== 'recovery-point')

/** waits says why hosts cannot use a volume or a share. */
export const waits = v => v.restoring ? h('section', {}, jobBar(v.restoring))
  : [v.reason ? h('div', { class: 'note bad' }, v.reason, !v.served && [' ', h('a', { href: '#/repairs' }, 'What can be done')]) : '',
  v.holding ? h('p', { class: 'note bad' }, `I/O is paused: ${v.holding}`) : '']

/** served says which node serves a volume, and why. */
function served(v, s) {
  return [h('dt', {}, 'Served by'), h('dd', {}, v.served_by || v.served && s.leader || 'no node',
    v.server_reason ? `. It should be ${v.server || v.follows || 'the leader'}, but ${v.server_reason}.`
      : v.follows ? ', because its hosts use the home address of this node' : '',
    v.follow_wait_seconds ? h('p', { class: 'hint' }, 'It has moved three times in ten minutes, and follows its hosts ' +
      `again in ${Math.ceil(v.follow_wait_seconds / 60)} min.`) : '')]
}

/** serving is the form that chooses the node which serves a volume. */
function serving(v, s) {
  const nodes = s.nodes.filter(n => n.role === 'storage').map(n => [n.name, n.name])
  return nodes.length < 2 ? '' : fold(`server-${v.id}`, 'Serving node', () => form({
    key: `serve-${v.id}`, button: 'Save',
    fields: [{ name: 'server', label: 'Node', type: 'select', value: v.server ?? (v.with_leader || !v.use ? 'leader' : 'auto'),
      options: [...v.use ? [['auto', 'the node on the machine of its hosts']] : [], ['leader', 'the leader'], ...nodes],
      hint: 'Reads are fastest if the node is on the same machine as the host that uses the volume. A volume follows a host that uses a home address by itself.' }],
    send: f => ({ path: path('volumes', v.name, 'server'), body: f }),
    cli: f => `pmsapp volume set ${shell(v.name)} --server ${shell(f.server)}`,
    done: made => made.hint && notice(`The serving node of ${made.name}`, [made.hint]),
  }))
}

/** use is the form that says whether several hosts use a volume at the same time. */
const use = v => !v.use ? '' : fold(`use-${v.id}`, 'Use by hosts', () => form({
  key: `use-${v.id}`, button: 'Save',
  fields: [{ name: 'use', label: 'Use', type: 'select', value: v.use === 'exclusive' ? v.use : 'shared', options: [['shared', 'shared: several hosts at once'], ['exclusive', 'exclusive: one host at a time']],
    hint: 'Reads of an exclusive volume do not wait for the other nodes. Each host must have only one connection with it.' }],
  send: f => ({ path: path('volumes', v.name, 'use'), body: f }),
  cli: f => `pmsapp volume set ${shell(v.name)} --use ${shell(f.use)}`,
}))

/** durability is the form that chooses when a write is confirmed. */
const durability = v => fold(`durability-${v.id}`, 'Change the durability', () => form({
  key: `durable-${v.id}`, button: 'Save',
  fields: [{ name: 'durability', label: 'A write is acknowledged', type: 'select', value: v.durability ?? 'disk',
    options: [['disk', 'When every replica has it on disk'], ['memory', 'When every replica has it in memory']] }],
  effects: f => f.durability === 'memory' && v.durability !== 'memory' ? ['If all replicas lose power at once, writes that hosts have not flushed may be lost.',
    'Rescan the disk on each host afterwards. Otherwise it never flushes.'] : [],
  send: f => ({ path: path('volumes', v.name, 'durability'), body: f }),
  cli: f => `pmsapp volume set ${shell(v.name)} --durability ${f.durability}`,
}))

/** origin says which snapshot a clone shares data with, and how it can get data of its own. */
function origin(v) {
  if (!v.source) return ''
  const { volume, snapshot, deleted } = v.source
  return [h('dt', {}, 'Clone of'), h('dd', {}, `${snapshot} of ${volume}${deleted ? ' (deleted)' : ''} `, v.flatten
    ? bar(`Flatten ${v.name}`, v.flatten.done, v.flatten.total) : asks({ text: 'Flatten', key: `flatten-${v.id}`, title: `Flatten ${v.name}`, danger: false,
      says: `The data that ${v.name} shares with this snapshot is copied, and takes space in the pools then. Hosts can use the volume meanwhile. The progress is on the page Events.`,
      change: { path: path('volumes', v.name, 'flatten'), body: {} }, cli: `pmsapp clone flatten ${shell(v.name)}` }))]
}

/** alone says what it means that a volume has a single replica. */
function alone(v, s) {
  if (!single(v)) return ''
  const { node } = v.replicas[0]
  if (!isAvailable(v)) {
    return s.nodes.find(n => n.name === node)?.state === 'alive' ? '' : h('p', { class: 'error' }, `Only ${node} has this volume's data, so hosts wait until ${node} is back.`)
  }
  return h('section', {}, h('p', {}, `Only ${node} has this volume's data. When ${node} is down, hosts wait; when its disk fails, the data is lost. `,
    others(v, s).length ? '' : 'A second replica needs another node with a pool.'), adding(v, s))
}

const single = v => v.replicas.length === 1 && !(v.replicas_wanted > 1)

/** others returns the nodes that could have another replica. */
const others = (v, s) => s.nodes.filter(n => n.role === 'storage' && n.pools.length && !v.replicas.some(r => r.node === n.name))

/** adding is the form for one more replica. It is empty if no other node could have one. */
function adding(v, s) {
  const nodes = others(v, s)
  return nodes.length && v.replicas.length < 3 ? fold(`add-${v.id}`, 'Add a replica', () => form({
    key: `replica-${v.id}`, button: 'Add replica',
    fields: [{ name: 'node', label: 'Node', type: 'select', options: nodes.map(n => [n.name, n.name]) }],
    send: f => ({ path: path('volumes', v.name, 'replicas'), body: { node: f.node } }),
    cli: f => `pmsapp volume replica add ${shell(v.name)} --node ${shell(f.node)}`,
  })) : ''
}

/** moves says how far a replica has come on its way to another pool. */
function moves(v, r) {
  const { to, state, why, done, total, reason } = r.move
  return [state === 'running' ? [`Moves to ${to} `, bar(`Move to ${to}`, done, total)] : `${state === 'failed' ? 'Cannot move' : 'Waits to move'} to ${to}: ${why}`, ' ',
    reason === 'asked' ? asks({ text: 'Cancel the move', key: `replica-stay-${v.id}-${r.node}`, title: `Leave the replica on ${r.node} where it is`, danger: false,
      says: 'What was copied to the other pool is deleted.', change: { path: path('volumes', v.name, 'replicas'), body: { instead: r.node, pool: r.pool } },
      cli: `pmsapp volume replica move ${shell(v.name)} --from ${shell(r.node)} --cancel` }) : '']
}

/** replicas shows where the replicas of a volume are, and in what state. */
export function replicas(v) {
  const nodes = want('/v1/status')?.nodes ?? []
  // A replica that is moving is in the list twice, and counts once.
  const stay = v.replicas.filter(r => !r.leaves).length
  return card('Replicas', { icon: 'nodes' }, table('Replicas', ['Node', 'Pool', 'Class', 'State', 'Details', ''], v.replicas.map(r => ({
    key: r.node + r.pool, cells: [r.node, r.pool, r.class ?? '',
      badge(absence(nodes.find(n => n.name === r.node))?.[0] ??
        (r.state === 'in sync' ? 'good' : ['resync', 'queued', 'running'].includes(r.state) ? 'busy' : 'bad'), r.leaves || r.state),
      r.state === 'resync' ? [bar(`Resync to ${r.node}`, r.resync_done, r.resync_total), `, ${span(r.resync_eta_seconds)} left`]
        : r.error ?? (r.move ? moves(v, r) : ''), [r.state === 'failed' ? [again(v, r), ' '] : '', stay > 2 && !r.leaves ? [less(v, r), ' '] : '',
      r.leaves || r.move ? '' : opens('Move…', 'move-replica', { volume: v.name, from: r.node })]] })), 'There is no replica.'))
}

/** less removes a replica of a volume that has three. */
const less = (v, r) => asks({ text: 'Remove', key: `replica-remove-${v.id}-${r.node}`, title: `Remove the replica on ${r.node}`,
  says: `${v.name} then has two replicas. Hosts can use it meanwhile.`,
  change: { method: 'DELETE', path: path('volumes', v.name, 'replicas', r.node) }, cli: `pmsapp volume replica remove ${shell(v.name)} --node ${shell(r.node)}` })

const again = (v, r) => asks({ text: 'Retry', key: `resync-${v.id}`, title: `Retry the resync of ${v.name} to ${r.node}`, danger: false,
  says: 'The cluster also retries it by itself, with longer and longer pauses.',
  change: { path: path('volumes', v.name, 'resync'), body: { node: r.node } }, cli: `pmsapp volume resync ${shell(v.name)} --node ${shell(r.node)}` })

const scrub = v => asks({ text: 'Scrub', key: `scrub-${v.id}`, title: `Scrub ${nameOf(v)}`, danger: false,
  says: 'All data is read from every replica and compared. Corrupt data is repaired from a good replica. Hosts can use the volume meanwhile. The progress is on the page Events.',
  change: { path: path('volumes', v.name, 'scrub'), body: {} }, cli: `pmsapp volume scrub ${shell(v.name)}` })

function settings(v, s) {
  const free = !guarded(v)
  return may('operator') && card('Settings', { icon: 'settings', key: 'settings' },
    free && resize(v),
    single(v) ? '' : adding(v, s),
    fold(`note-${v.id}`, 'Note', () => form({
      key: `labels-${v.id}`, button: 'Save', fields: [{ name: 'note', label: 'Note', value: v.note ?? '', optional: true }],
      send: f => ({ path: path('volumes', v.name, 'labels'), body: f }),
      cli: f => `pmsapp volume set ${shell(v.name)} --note ${shell(f.note)}`,
    })),
    changeClass(v, s), serving(v, s), use(v), durability(v),
    free && fold(`name-${v.id}`, 'Rename', () => rename(v)),
    h('p', {}, scrub(v), ' ', press('Copy…', () => clone(v, undefined, true)), ' ', press('Download…', () => confirmDownload(v.name, v.size, undefined, v.logical_block)), ' ', free && press('Delete…', () => remove(v), true)))
}

/** targetOf returns the name that the target of a volume gets when the volume is renamed. */
const targetOf = (lun, from, to) => lun.target.slice(0, -from.length) + to.toLowerCase()

/**
 * rename is the form for a new name. The iSCSI target's name contains that of the volume, so hosts have to log in
 * again.
 */
function rename(v) {
  return form({
    key: `rename-${v.id}`, button: 'Rename', fields: [{ name: 'name', label: 'New name', value: v.name, check: rules.volumeName,
      hint: v.lun ? `The iSCSI target ${v.lun.target} is renamed, too. Hosts do not find it by its old name: log them out first, and have them log in to the new name afterwards.` : undefined }],
    // If this question is refused, the rename itself says what is wrong. A leader of an older release does not know it.
    effects: f => get(`${path('volumes', v.name, 'rename')}?to=${encodeURIComponent(f.name)}`).then(all => all.map(x => x.text)).catch(() => []),
    send: f => ({ path: path('volumes', v.name, 'rename'), body: { name: f.name } }),
    cli: f => `pmsapp volume rename ${shell(v.name)} ${shell(f.name)}`,
    done: made => {
      location.hash = href(made)
      if (!v.lun || made.name === v.name) return
      const who = v.lun.initiators.length ? and(v.lun.initiators) : 'every host that uses it'
      notice(`${v.name} is now ${made.name}`, [`Its iSCSI target has a new name. Log in to the new name on ${who}:`,
        h('div', {}, line(made.lun?.target ?? targetOf(v.lun, v.name, made.name))), `The part "Connect a host" on the volume's page has the complete commands.`])
    },
  })
}

/** resize makes a volume or a share larger. */
export function resize(v) {
  const room = overSubscription(v)
  return fold(`grow-${v.id}`, 'Resize', () => form({
    key: `size-${v.id}`, button: 'Resize',
    fields: [{ name: 'size', label: 'New size', type: 'size', value: flagSize(v.size), check: x => rules.size(x) ||
      (parseSize(x) <= v.size ? `The size is ${bytes(v.size)} now, and can only become larger.` : ''),
    hint: v.share ? 'Clients see the new size by themselves.' : 'Hosts can use the volume meanwhile. Rescan the disk there afterwards.' }, room.field],
    send: f => ({ path: path('volumes', v.name, 'size'), body: { size: parseSize(f.size), ...room.body(f) } }),
    cli: f => `pmsapp ${v.share ? 'share' : 'volume'} resize ${shell(v.name)} ${shell(f.size.replace(/\s/g, ''))}${room.flag(f)}`, more: room.more,
  }))
}

/** remove asks before it deletes a volume with its exports, or a share. */
export function remove(v) {
  const kind = v.share ? 'share' : 'volume', used = !!v.lun || !!v.maps?.length
  sure(`Delete ${v.name}`, [...whose(v), `${bytes(v.size)} on ${and(v.replicas.map(r => r.node)) || 'no node'}.`,
    ...used ? [['Hosts that use it lose this disk at once, and their guests get I/O errors. ', connected(v)]] : [],
    v.scratch ? `This is a scratch ${kind}: it does not go to the trash, and you cannot restore it.`
      : v.restoring ? `Its restore is cancelled, and the ${kind} does not go to the trash. The backup stays.`
      : v.importing ? 'Its import is cancelled, and the volume does not go to the trash. The image stays.'
      : `The ${kind} goes to the trash, from where you can restore it. There it still takes its space in the pools.`], {
    key: `delete-${v.id}`, button: `Delete ${kind}`, fields: [typed(v.name)],
    send: () => ({ method: 'DELETE', path: path(`${kind}s`, v.name) + (used ? '?unexport=1' : '') }),
    cli: () => `pmsapp ${kind} delete ${shell(v.name)}${used ? ' --unexport' : ''}`,
    done: () => { location.hash = `#/${kind}s` },
  })
}
