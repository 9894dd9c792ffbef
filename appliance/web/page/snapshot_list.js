// @ts-check
// Lists of snapshots: those of one volume, and those of all.
import { h } from './dom.js'
import { change, path } from './api.js'
import { want } from './store.js'
import { and, bytes, bytesIf, count, shell, span, time } from './format.js'
import { badge, hintLine, loading, timeAgo, trouble } from './parts.js'
import { typed } from './form.js'
import { nothing } from './widgets.js'
import { list } from './list.js'
import { bulkAction } from './bulk_action.js'
import { consistencyBadge } from './guest_freeze.js'
import { linkTo, sum, withHint } from './volume_columns.js'
import { called, nameOf, ownerKnows, systemOf } from './volume_owners.js'
import { page } from './page_layout.js'

/**
 * @typedef {import('../api_types.js').Snapshot} Snapshot
 * @typedef {import('./volume_owners.js').Owned} Owned
 * @typedef {import('./list.js').Column<Snapshot>} Column
 */

/** @param {Snapshot} s */
export const isLocked = s => !!s.held || !!s.locked_until && Date.parse(s.locked_until) > Date.now()

/**
 * kept says until when a snapshot is kept.
 * @param {Snapshot} s
 */
export function kept(s) {
  return [s.export ? 'exported' : '', s.seconds_left < 0 ? '' : `for ${span(s.seconds_left)}`, lockOf(s)].filter(Boolean).join(', ') ||
    (s.for_backup ? 'until the next backup' : s.schedule ? `by schedule ${s.schedule}` : s.by === 'recovery-point' ? 'with its recovery point' : 'until it is deleted')
}

/** @param {Snapshot} s */
const lockOf = s => s.held ? 'held until the warning is acknowledged' : isLocked(s) ? `locked until ${new Date(s.locked_until ?? 0).toLocaleDateString()}` : ''

/** protectingKinds are the warnings that name a snapshot because it is the way back, and not because it is faulty. */
const protectingKinds = ['unusual-rewrite', 'locks-stopped']

/**
 * warningBadges names the warnings that concern some snapshots.
 * @param {...Snapshot} all
 */
export function warningBadges(...all) {
  const labelled = all.flatMap(s => s.alerts ?? []).map(a => protectingKinds.includes(a.kind)
    ? { tone: 'busy', label: 'kept for a rollback', text: a.text }
    : { tone: a.level === 'critical' ? 'bad' : 'busy', label: a.kind.replaceAll('-', ' '), text: a.text })

  return [...new Map(labelled.map(x => [x.label, x])).values()].map(x => h('div', { title: x.text }, badge(x.tone, x.label)))
}

/**
 * confirmDeleteSnapshots deletes snapshots. It leaves out those that Proxmox or Kubernetes may rely on.
 * @param {Snapshot[]} all
 * @param {(s: Snapshot) => Owned} volumeOf
 */
export function confirmDeleteSnapshots(all, volumeOf) {
  const skip = (/** @type {Snapshot} */ s, o = volumeOf(s).belongs_to) => o && ownerKnows(volumeOf(s), s) ? `${systemOf(o)} may have made it. Delete it there, or on the volume's page.`
    : isLocked(s) ? `It is ${lockOf(s)}.` : !!s.export && 'It is exported, and hosts may be reading it.'
  bulkAction(`Delete ${count(all.length, 'snapshot')}`, ['You cannot roll back to these snapshots afterwards. The other snapshots stay.'], all.map(s => ({
    name: `${s.name} of ${s.volume}`, skip: skip(s), says: `It was made ${time(s.time)}.${s.readers ? ' Its clones stay.' : ''}`,
    run: () => change('DELETE', path('volumes', s.volume, 'snapshots', s.id)), cli: () => `pmsapp snapshot delete ${shell(s.volume)} ${shell(s.name)}`,
  })), { key: 'delete-snapshots', button: 'Delete', fields: [typed(`delete ${all.filter(s => !skip(s)).length}`)] })
}

/**
 * snapshotList lists snapshots, the newest first.
 * @param {Snapshot[]} all
 * @param {(s: Snapshot) => Owned} volumeOf
 * @param {{id?: string, prefix?: string, second?: Column[], last?: Column[]}} its  what only this list has
 */
export const snapshotList = (all, volumeOf, { second = [], last = [], ...its }) => list(all, {
  ...its, caption: 'Snapshots', sort: 'Created', key: s => s.id, name: s => `${s.name} of ${nameOf(volumeOf(s))}`,
  text: (s, o = volumeOf(s).belongs_to) => `${s.name} ${nameOf(volumeOf(s))} ${s.note ?? ''} ${s.schedule ?? ''} ${o ? called(o) : ''}`,
  columns: [
    { head: 'Name', by: s => s.name, cell: s => h('div', {}, withHint(s.name, s.note), consistencyBadge(s), warningBadges(s), s.readers && hintLine(`Clones: ${and(s.readers.map(r => r.volume))}`)) },
    ...second,
    { head: 'Created', down: true, by: s => Date.parse(s.time), cell: s => timeAgo(s.time) },
    { head: 'Used', class: 'num', down: true, by: s => s.used, cell: s => bytesIf(s.used) },
    { head: 'Available on', cell: s => s.places.filter(p => p.reached).map(p => p.node).join(', ') || badge('bad', 'no online node') },
    { head: 'Kept', cell: kept }, ...last],
  filters: [['Scheduled', s => s.by === 'schedule'], ['Manual', s => s.by === 'person'], ['Before restores', s => s.by === 'pmsapp'], ['Locked', isLocked]],
  actions: [['Delete…', chosen => confirmDeleteSnapshots(chosen, volumeOf), true, s => s.by !== 'recovery-point' || !volumeOf(s).standby_of]],
})

/**
 * allSnapshots shows the snapshots of all volumes and shares. The response can have megabytes, so it is asked for
 * seldom.
 */
export function allSnapshots() {
  const all = want('/v1/snapshots', 30_000), s = want('/v1/status')
  if (!all || !s) return loading()
  if (all.refused) return protectionPage(trouble(all.refused))
  /** @type {Map<string, Owned>} */
  const volumes = new Map(s.volumes.map((/** @type {Owned} */ v) => [v.name, v]))
  const volumeOf = (/** @type {Snapshot} */ x) => volumes.get(x.volume) ?? { name: x.volume }, used = sum(all, (/** @type {Snapshot} */ x) => x.used)
  return protectionPage(
    h('section', {}, all.length > 0 && h('h2', {}, count(all.length, 'snapshot'), used > 0 && ` · ${bytes(used)} used`), !all.length ? nothing('snapshot', 'There are no snapshots. Make one on the page of a volume, or let a schedule make them.')
      : snapshotList(all, volumeOf, { second: [{ head: 'Volume', by: x => nameOf(volumeOf(x)), cell: x => {
        const v = volumeOf(x)
        return withHint(linkTo(v), v.belongs_to && called(v.belongs_to))
      } }] })))
}

/** @param {any} content */
const protectionPage = content => page({ title: 'Protection', href: '#/protection', chosen: 'Snapshots',
  tabs: [{ name: 'Summary' }, { name: 'Snapshots', href: '#/snapshots', show: () => content }] })
