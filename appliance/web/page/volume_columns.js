// @ts-check
// The columns that the lists of volumes and of shares have in common. Each adds up the volumes of a line.
import { h } from './dom.js'
import { want } from './store.js'
import { and, bytes, count, formatThroughput } from './format.js'
import { badge, hintLine, timeAgo } from './parts.js'
import { duration, perSecond } from './chart_axes.js'
import { meter, stats } from './widgets.js'
import { icon } from './icons.js'
import { choose, query } from './list.js'
import { withWarnings } from './status_colors.js'
import { busiestGuests, called, guestsOn, isGuest, kindOf, nameOf, ownerHref, ownerKey, titleOf, volumeHref, weight } from './volume_owners.js'

/**
 * @typedef {import('../api_types.js').Volume} Volume
 * @typedef {import('./list.js').Column<Volume>} Column
 * @typedef {Map<string, import('./volume_owners.js').Load>} Loads
 */

/**
 * stateOf returns the state of a volume, or its warning if that is worse, as the arguments of badge.
 * @param {Volume} v
 */
export const stateOf = v => withWarnings(serviceOf(v), v.alerts)

/** @param {Volume} v */
export const isAvailable = v => serviceOf(v)[0] !== 'bad'

/**
 * serviceOf says whether a volume is served, and by how many replicas.
 * @param {Volume} v
 * @returns {[string, string]}
 */
function serviceOf(v) {
  const good = v.replicas.filter(r => r.state === 'in sync').length
  const wanted = Math.max(v.replicas_wanted ?? 0, v.replicas.filter(r => !r.leaves).length)
  if (v.restoring) return ['busy', 'restoring']
  if (v.importing) return ['busy', 'import unfinished']
  if (!v.served) return ['bad', v.state !== 'standby' && v.state || 'unavailable']
  if (v.holding) return ['bad', 'I/O paused']
  if (!good) return ['bad', 'no replica reachable']
  if (good < wanted) return ['busy', `degraded: ${good} of ${wanted} in sync`]
  if (v.demoted) return ['busy', 'demoted']
  if (v.standby_of) return ['good', 'standby']
  return good === 1 ? ['busy', 'one replica only'] : ['good', `${good} in sync`]
}

/** @param {Volume} v */
const severity = v => ['good', 'busy', 'bad'].indexOf(stateOf(v)[0])

/** @param {Volume[]} all */
export const worstVolume = all => all.reduce((a, b) => severity(b) > severity(a) ? b : a)

/**
 * @template T
 * @param {T[]} all
 * @param {(x: T) => number | undefined} of
 */
export const sum = (all, of) => all.reduce((n, x) => n + (of(x) ?? 0), 0)

/** @type {(value: any, hint?: any) => any[]} */
export const withHint = (value, hint) => [value, hint ? hintLine(hint) : '']

/** @type {(sign: string, title: any, hint?: any) => any[]} */
export const withIcon = (sign, title, hint) => [h('span', { class: `sign ${sign}` }, icon(sign)), h('div', {}, withHint(title, hint))]

/** @param {import('./volume_owners.js').Owned} v */
export const iconNameOf = v => v.belongs_to ? isGuest(v.belongs_to) ? 'guest' : 'claim' : v.share ? 'shares' : 'volumes'

/** @param {import('./volume_owners.js').Owned} v */
export const linkTo = v => h('a', { href: volumeHref(v) }, nameOf(v))

/**
 * lastBackupTime returns the oldest of the volumes' latest intact backups as a timestamp, or undefined if a volume has
 * none.
 * @param {Volume[]} all
 */
export function lastBackupTime(all) {
  const times = all.filter(v => !v.scratch).map(v => Math.max(0, ...(v.backups ?? []).filter(b => !b.damaged).map(b => Date.parse(b.time))))
  return times.length && Math.min(...times) || undefined
}

/** ranges has the ranges of the load, with their names and for how many ms a response is cached. */
const ranges = new Map([['minute', { name: 'Load now', rest: 8000 }], ['hour', { name: 'Last hour', rest: 60_000 }],
  ['day', { name: 'Last day', rest: 300_000 }], ['week', { name: 'Last week', rest: 300_000 }]])

const chosenRange = () => [...ranges.keys()].find(r => r === new URLSearchParams(query()).get('load')) ?? 'minute'

/** loadRange lets the user choose the time over which the load is averaged. */
export const loadRange = () => h('select', { 'aria-label': 'Time range of the load', 'data-is': chosenRange(),
  onchange: (/** @type {any} */ e) => choose({ load: e.target.value === 'minute' ? '' : e.target.value }) },
[...ranges].map(([value, { name }]) => h('option', { value }, name)))

/**
 * loadByVolume returns the load of the volumes by their names, or undefined if it is not known.
 * @returns {Loads | undefined}
 */
export function loadByVolume() {
  const range = chosenRange(), answer = want(range === 'minute' ? '/v1/load' : `/v1/load?range=${range}`, ranges.get(range)?.rest)
  return answer?.seconds ? new Map(answer.volumes.map((/** @type {{volume: string}} */ l) => [l.volume, l])) : undefined
}

/**
 * loadOf adds up the load of some volumes.
 * @param {Volume[]} all
 * @param {Loads | undefined} load
 */
export function loadOf(all, load) {
  const its = all.flatMap(v => load?.get(v.name) ?? [])
  return { iops: sum(its, l => l.read.iops + l.write.iops), throughput: sum(its, l => l.read.throughput + l.write.throughput), p99: Math.max(0, ...its.map(l => l.p99)) }
}

/** @type {(...parts: [string, number][]) => HTMLElement} */
const gauge = (...parts) => h('div', { class: 'gauge' }, parts.map(([kind, share]) =>
  share > 0 && h('span', { class: kind, style: `width: ${Math.min(100, 100 * share).toFixed(1)}%` })))

/**
 * spaceCell shows how much of their size some volumes use, and how much their snapshots take in addition.
 * @param {Volume[]} all
 */
function spaceCell(all) {
  const size = sum(all, v => v.size), used = sum(all, v => v.used), kept = sum(all, v => v.snapshots), most = Math.max(size, used + kept)
  return all.every(v => v.used === undefined) ? h('span', { class: 'hint' }, bytes(size))
    : [h('div', {}, bytes(used), h('span', { class: 'hint' }, ` of ${bytes(size)}`)), gauge(['used', used / most], ['kept', kept / most])]
}

/**
 * ownerSubtitle describes a guest or claim, and how many of its volumes the row covers. A search may hide some of them.
 * @param {import('./volume_owners.js').Owner} o
 * @param {number} shown
 * @param {number} all
 */
function ownerSubtitle(o, shown, all) {
  const n = shown < all ? `${shown} of ${all}` : shown
  return Math.max(shown, all) < 2 ? kindOf(o) : isGuest(o) ? `Proxmox ${o.id} · ${n} disks` : `${kindOf(o)} · ${n} volumes`
}

/**
 * columns returns the columns for some volumes of a status.
 * @param {any} status
 * @param {(v: Volume) => string} about  the subtitle under the name of a volume without an owner
 * @returns {Column[]}
 */
export function columns(status, about) {
  const load = loadByVolume(), highest = Math.max(1, ...busiestGuests({ volumes: [...load?.values() ?? []] }, 1).map(weight))
  const servers = (/** @type {Volume[]} */ all) => [...new Set(all.map(v => v.served_by ?? (v.served ? status.leader : 'no node')))].sort().join(', ')
  const flat = !!new URLSearchParams(query()).get('flat')
  /** @type {Map<string, number>} */
  const sizes = new Map()
  for (const key of status.volumes.map(ownerKey)) sizes.set(key, (sizes.get(key) ?? 0) + 1)
  return [
    { head: 'Name', class: 'title', by: v => flat ? nameOf(v) : titleOf(v), cell: (v, all, line) => line.inner ? h('div', {}, linkTo(v))
      : line.group && v.belongs_to ? withIcon(iconNameOf(v), h('a', { href: ownerHref(v) }, titleOf(v)), ownerSubtitle(v.belongs_to, all.length, sizes.get(ownerKey(v)) ?? 0))
        : withIcon(iconNameOf(v), linkTo(v), v.belongs_to ? called(v.belongs_to) : [guestsOn(v), about(v)].filter(Boolean).join(' · ')) },
    { head: 'State', class: 'state', down: true, by: (_, all) => severity(worstVolume(all)), cell: (_, all) => badge(...stateOf(worstVolume(all))) },
    { head: 'Load', class: 'gauged', down: true, by: (_, all) => weight(loadOf(all, load)), cell: (_, all) => {
      const l = loadOf(all, load)
      return load && (l.iops ? [h('div', {}, `${perSecond(l.iops)} IOPS `, h('span', { class: 'hint extra' }, formatThroughput(l.throughput))), gauge(['load', weight(l) / highest])] : h('span', { class: 'hint' }, 'idle'))
    } },
    { head: 'p99', class: 'num', down: true, by: (_, all) => loadOf(all, load).p99 || undefined, cell: (_, all) => {
      const { p99 } = loadOf(all, load)
      return p99 ? duration(p99) : ''
    } },
    { head: 'Space', class: 'gauged', down: true, by: (_, all) => sum(all, v => v.used) + sum(all, v => v.snapshots) + sum(all, v => v.size) / 2 ** 50, cell: (_, all) => spaceCell(all) },
    { head: 'Snapshots', down: true, by: (_, all) => sum(all, v => v.snapshots) + sum(all, v => v.snapshot_count) / 1e6, cell: (_, all) => {
      const n = Math.max(...all.map(v => v.snapshot_count ?? 0)), kept = sum(all, v => v.snapshots)
      return n ? [n, kept ? h('span', { class: 'hint' }, ` · ${bytes(kept)}`) : ''] : ''
    } },
    { head: 'Served by', by: (_, all) => servers(all), cell: (_, all) => servers(all) },
    { head: 'Last backup', by: (_, all) => lastBackupTime(all) ?? 0, cell: (_, all) => {
      const since = lastBackupTime(all)
      return since ? timeAgo(new Date(since).toISOString()) : status.backups && !all.every(v => v.scratch || v.standby_of) ? h('span', { class: 'lacks' }, 'none') : ''
    } },
  ]
}

/**
 * keyFigures shows at the top of a page the figures of a volume, a share, or all disks of a guest.
 * @param {Volume[]} all
 * @param {any} status
 */
export function keyFigures(all, status) {
  const load = loadByVolume(), l = loadOf(all, load), since = lastBackupTime(all), kept = sum(all, v => v.snapshots)
  const newest = all.flatMap(v => v.last_snapshot ?? []).sort().at(-1)
  return stats([['Size', bytes(sum(all, v => v.size)), all.length > 1 && count(all.length, 'disk')],
    ['Used', all.some(v => v.used !== undefined) && bytes(sum(all, v => v.used)),
      [meter('Used', sum(all, v => v.used) / sum(all, v => v.size)), kept > 0 && `and ${bytes(kept)} for snapshots`]],
    ['Load', load && (l.iops ? `${perSecond(l.iops)} IOPS` : 'idle'), l.iops && `${formatThroughput(l.throughput)}, p99 ${duration(l.p99)}`],
    ['Last snapshot', newest ? timeAgo(newest) : all.some(v => v.used !== undefined) && 'none'], ['Last backup', since ? timeAgo(new Date(since).toISOString()) : status?.backups && !all.every(v => v.standby_of) && 'none']])
}

/**
 * knownHosts returns the hosts that were added by name. There are none until the first answer has come.
 * @returns {import('../api_types.js').Host[]}
 */
export const knownHosts = () => [want('/v1/hosts') ?? []].flat().filter(x => x.iqns)

/**
 * allowed says in a few words who may use a volume, and how. Hosts have their names. Of other initiators only the last
 * part is shown, which tells them apart.
 * @param {Volume} v
 */
export function allowed(v) {
  const { lun } = v, hosts = lun?.host_luns ?? v.maps ?? []
  if (!lun && !hosts.length) return 'no host'

  /** @type {(name: string, how: {chap_user?: string, read_only?: boolean}) => string} */
  const withTerms = (name, how) => {
    const terms = [how.chap_user && 'CHAP', how.read_only && 'read-only'].filter(Boolean)
    return terms.length ? `${name} (${terms.join(', ')})` : name
  }
  const others = [...new Set((lun?.hosts ? lun.other_initiators ?? [] : lun?.initiators ?? []).map(i => i.split(':').at(-1) ?? i))]
  const all = [...hosts.map(m => withTerms(m.host, m)), ...others.map(name => withTerms(name, lun ?? {}))]

  return all.length > 3 ? count(all.length, 'host') : and(all) || withTerms(lun?.addresses ? `hosts at ${and(lun.addresses)}` : 'every host', lun ?? {})
}

/**
 * textOf returns the searchable text of a volume.
 * @param {Volume} v
 */
export const textOf = v => [v.name, v.standby_of, v.belongs_to && `${called(v.belongs_to)} ${v.belongs_to.system}`, v.note, v.class, v.served_by, stateOf(v)[1],
  ...Object.values(v.labels ?? {}), ...v.guests ?? []].join(' ')

/**
 * filters returns the filters for volumes of a status.
 * @param {any} status
 * @returns {[string, (v: Volume) => unknown][]}
 */
export const filters = status => [['At risk', severity], ['No backup', v => status.backups && !v.scratch && !v.standby_of && !lastBackupTime([v])],
  ['Proxmox', v => isGuest(v.belongs_to)], ['Kubernetes', v => v.belongs_to?.system === 'kubernetes']]
