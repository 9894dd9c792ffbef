// @ts-check
// The page of a guest of Proxmox: its disks are snapshotted, backed up, rolled back and restored together.
import { h } from './dom.js'
import { Refused, get, path } from './api.js'
import { want } from './store.js'
import { and, bytes, bytesIf, count, shell, time } from './format.js'
import { badge, commas, hintLine, loading, press, timeAgo, trouble } from './parts.js'
import { typed } from './form.js'
import { card, heading, nothing, primary, withSign } from './widgets.js'
import { bootCheckNote } from './guest_boot_check.js'
import { consistencyBadge } from './guest_freeze.js'
import { guestBackups, snapshotFilesButton } from './guest_files.js'
import { volumeHistory } from './history.js'
import { list } from './list.js'
import { bulkAction } from './bulk_action.js'
import { columns, keyFigures, linkTo, withIcon, stateOf, sum, textOf, withHint, worstVolume } from './volume_columns.js'
import { called, isActive, isGuest, kindOf, ownerHref, ownerKey, titleOf } from './volume_owners.js'
import { opens } from './guide_links.js'
import { instantsOf } from './guest_disk_groups.js'
import { isLocked, kept, confirmDeleteSnapshots, warningBadges } from './snapshot_list.js'
import { confirmBackup, confirmSnapshot } from './volume_bulk_actions.js'
import { discardEffects, discardRequest, requestRollback } from './snapshot_rollback.js'
import { ownWarnings } from './subject_warnings.js'
import { suspensionNote } from './owner_guard.js'
import { page, tabHref } from './page_layout.js'
import { rowActions } from './menu.js'
import { noRepository } from './backup_list.js'
import { mayDeleteForGood } from './roles.js'

/**
 * @typedef {import('./volume_columns.js').Volume} Volume
 * @typedef {import('../api_types.js').Status} Status
 * @typedef {import('./volume_owners.js').Owner} Owner
 * @typedef {import('./guest_disk_groups.js').Instant} Instant
 */

const back = ['#/volumes', 'Volumes']

/**
 * guest shows the guest whose VMID is `id`. `scope` is the prefix of the Proxmox storage that has its disks.
 * @param {string} id
 */
export function guest(id, scope = '') {
  const s = want('/v1/status')
  if (!s || s.refused) return loading()
  /** @type {Volume[]} */
  const numbered = s.volumes.filter((/** @type {Volume} */ v) => isGuest(v.belongs_to) && v.belongs_to?.id === id)
  const all = numbered.filter(v => (v.belongs_to?.scope ?? '') === scope), first = all.find(v => v.belongs_to?.name) ?? all[0], o = first?.belongs_to
  if (!o) return h('div', {}, heading(`Guest ${id}`, { back }), h('p', {}, 'This guest has no disks here.'))

  const disks = disksAmong(all)
  const suspended = all.find(v => !isActive(v))
  const namesakes = numbered.filter(v => !all.includes(v) && v.belongs_to?.name === o.name)

  return page({
    title: titleOf(first), href: ownerHref(first), back, sign: 'guest', badge: badge(...stateOf(worstVolume(all))),
    says: `${kindOf(o)}. Change its disks in Proxmox.`,
    toolbar: guestActions(all, s),
    notes: [ownWarnings(all.flatMap(v => v.alerts ?? []), s), suspended && suspensionNote(suspended), otherStoragesNote(namesakes)],
    figures: keyFigures(all, s),
    tabs: [
      { name: 'Summary', show: () => [diskList(all, s), volumeHistory(all)] },
      !suspended && { name: 'Snapshots', show: () => h('section', {}, snapshotGroupList(o, disks)) },
      !suspended && disks.length > 0 && { name: 'Backups', show: () => s.backups ? [bootCheckNote(id, all), guestBackups(id, disks)] : noRepository() }],
  })
}

/**
 * disksAmong leaves out the scratch volumes that Proxmox makes for a guest's RAM, and during its backups.
 * @param {Volume[]} all
 */
const disksAmong = all => all.filter(v => !v.scratch)

/**
 * guestActions returns the controls that act on all volumes of a guest.
 * @type {(all: Volume[], s: Status) => any[]}
 */
export function guestActions(all, s) {
  const disks = disksAmong(all)
  const o = (all.find(v => v.belongs_to?.name) ?? all[0]).belongs_to
  if (!o || !disks.length || !all.every(isActive)) return []

  const showSnapshots = () => { location.hash = tabHref(ownerHref(all[0]), 'Snapshots') }
  return [
    primary(withSign('snapshot', press('Snapshot all disks…', () => confirmSnapshot(disks, called(o), showSnapshots)))),
    withSign('backups', press('Back up all disks…', () => confirmBackup(disks, s, called(o)))),
    !o.template && disks.some(v => v.backups) && withSign('restore', opens('Restore from a backup…', 'restore-guest', { guest: o.id, scope: o.scope }))]
}

/** @type {(all: Volume[], s: Status) => any} */
const diskList = (all, s) => card('Disks', { icon: 'volumes', key: 'disks' }, list(all, {
  caption: 'Disks', id: ownerKey(all[0]), prefix: 'disks-', key: v => v.id, name: v => v.name, text: textOf,
  columns: [
    { head: 'Name', by: v => v.name, cell: v => withIcon('volumes', linkTo(v), v.scratch ? 'Scratch volume, which snapshots and backups leave out' : v.note) },
    ...columns(s, () => '').slice(1)] }))

/**
 * otherStoragesNote names other storages that have disks of a guest with the same number and name. The cluster cannot
 * know whether they belong to the same Proxmox cluster.
 * @param {Volume[]} others
 */
const otherStoragesNote = others => others.length ? h('p', { class: 'note busy' }, 'A guest with this number also has disks in another storage: ',
  commas([...new Map(others.map(v => [ownerKey(v), v])).values()].map(v => h('a', { href: ownerHref(v) }, v.belongs_to?.scope))),
  '. What you do here leaves them out. To snapshot them all at the same point in time, select them in the list of volumes.') : ''

/**
 * snapshotGroupList lists the snapshots of the disks, one row for each point in time.
 * @param {Owner} o
 * @param {Volume[]} disks
 */
function snapshotGroupList(o, disks) {
  const answers = disks.map(v => want(path('volumes', v.name, 'snapshots'))), refused = answers.find(a => a?.refused)
  if (refused) return trouble(refused.refused)
  if (answers.includes(null)) return loading()
  const all = instantsOf(disks, answers), volumeOf = (/** @type {{volume: string}} */ s) => disks.find(v => v.name === s.volume) ?? disks[0]
  const used = (/** @type {Instant} */ x) => x.snapshots.some(s => s.used !== undefined) ? sum(x.snapshots, s => s.used) : undefined
  return !all.length ? nothing('snapshot', 'There are no snapshots. A snapshot is made in a moment, and takes space only for what changes afterwards.') : list(all, {
    caption: 'Snapshots of the guest', id: ownerKey(disks[0]), sort: 'Created', key: x => x.key, name: x => x.snapshots[0].name,
    text: ({ snapshots: [s] }) => `${s.name} ${s.note ?? ''} ${s.schedule ?? ''}`,
    columns: [
      { head: 'Name', by: x => x.snapshots[0].name, cell: ({ snapshots, snapshots: [s] }) => h('div', {}, withHint(s.name, s.note), consistencyBadge(s), warningBadges(...snapshots)) },
      { head: 'Created', down: true, by: x => Date.parse(x.snapshots[0].time), cell: x => timeAgo(x.snapshots[0].time) },
      { head: 'Disks', cell: x => x.lacks.length ? badge('busy', `${x.snapshots.length} of ${disks.length}`) : disks.length > 1 ? `all ${disks.length}` : '' },
      { head: 'Used', class: 'num', down: true, by: used, cell: x => bytesIf(used(x)) },
      { head: 'Kept', cell: x => kept(x.snapshots[0]) },
      { head: '', cell: x => [rowActions(x.snapshots[0].name, !x.ofOwner && !o.template && press('Roll back…', () => confirmRollback(o, x)),
        snapshotFilesButton(o.id, x.snapshots[0].name), !x.snapshots.every(isLocked) && press('Delete…', () => confirmDeleteSnapshots(x.snapshots, volumeOf), true)),
      x.ofOwner && hintLine('Roll back in Proxmox')] }],
    actions: [['Delete…', chosen => confirmDeleteSnapshots(chosen.flatMap(x => x.snapshots), volumeOf), true]],
  })
}

/**
 * checkRollback says how much the rollback of a disk writes, or what it gives up. It fails if a host uses the disk, or a
 * pool has too little free space.
 * @param {import('./snapshot_list.js').Snapshot} s
 * @param {boolean} discards
 */
async function checkRollback(s, discards) {
  const v = await get(`${path('volumes', s.volume)}?sessions=1`)
  const hosts = [...new Set((v.sessions ?? []).map((/** @type {any} */ x) => x.host || x.machine || x.initiator))]
  if (hosts.length) throw new Refused(409, { message: `It is in use by ${and(hosts)}.`, hint: 'Shut the guest down in Proxmox.' })
  if (discards) return (await discardEffects(s)).join(' ')

  const plan = await requestRollback(s, { dry_run: true })
  if (plan.no_room) throw new Refused(409, { message: plan.no_room, hint: plan.may_discard && 'To discard it here, choose that under "Current state".' })
  return `${bytes(plan.bytes ?? 0)} changed since then.`
}

/**
 * confirmRollback asks for confirmation, and rolls all disks back to one point in time. No disk is touched unless all
 * of them can be rolled back.
 * @param {Owner} o
 * @param {Instant} x
 */
function confirmRollback(o, x) {
  const [{ name, time: made }] = x.snapshots
  const discards = (/** @type {{current?: string}} */ f) => f.current === 'discard'
  const current = { name: 'current', label: 'Current state', type: 'select', value: 'save',
    options: [['save', 'Save it as snapshots first'], ...mayDeleteForGood() ? [['discard', 'Discard it and the newer snapshots, for a full pool']] : []] }
  bulkAction(`Roll back ${called(o)} to ${name}`, [`Its disks return to their state of ${time(made)}.`,
    'Shut the guest down in Proxmox first. Its settings there stay as they are.',
    ...x.lacks.length ? [h('div', { class: 'note busy' }, `${count(x.lacks.length, 'disk has', 'disks have')} no snapshot of that time. The guest then has disks of different times.`)] : []],
  [...x.snapshots.map(s => ({ name: s.volume, check: (/** @type {any} */ f) => checkRollback(s, discards(f)),
    cli: (/** @type {any} */ f) => `pmsapp snapshot rollback ${shell(s.volume)} ${shell(s.name)}${discards(f) ? ' --discard-current' : ''}`,
    run: (/** @type {any} */ f) => requestRollback(s, discards(f) ? discardRequest(s) : {}).then(r => r.before && `Its previous state is saved as ${r.before}.`) })),
  ...x.lacks.map(disk => ({ name: disk, skip: 'It stays as it is.' }))],
  { key: 'back-guest', button: 'Roll back', atOnce: 1, fields: [current, typed(o.id)], together: 'The disks are of different times now, so do not start the guest.' })
}
