// @ts-check
// What this site knows of its pair, in the words and parts that the overview, the view and the guides share. Names and
// reasons may come from the other site, so they are only ever shown as text.
import { h } from './dom.js'
import { ago, bytes, time } from './format.js'
import { badge, capital } from './parts.js'
import { card } from './widgets.js'
import { progressBar } from './guide.js'
import { taskBar, tasksWhere } from './task_progress.js'

/** @import { Status } from './guide.js' */
/**
 * @typedef {import('../api_types.js').VolumeBehind} Behind
 * @typedef {import('../api_types.js').SiteObstacle} Obstacle
 * @typedef {import('../api_types.js').RecoveryPoint} Point
 * @typedef {import('../api_types.js').Standby} Pair
 */

/** @type {(s: Status) => Pair} */
export const pairOf = s => s.standby ?? /** @type {Pair} */ ({ role: 'none' })

/** @param {Pair} p */
export const peerOf = p => p.peer || 'the other site'

/**
 * hasStandby tells whether a site pulls from this one. After a failover this site is the primary without that.
 * @param {Pair} p
 */
export const hasStandby = p => p.role === 'primary' && (!p.former || !!p.point)

/** @type {Record<string, (peer: string) => string>} */
const roleTexts = {
  none: () => 'This site is not paired.',
  invited: () => 'No site has used the invitation yet.',
  primary: peer => `This site is the primary, and ${peer} is its standby.`,
  demoted: peer => `This site is demoted, so that ${peer} can take over.`,
  unconfirmed: () => 'The paired volumes are not exported, because the other site may have become the primary.',
  standby: peer => `This site is the standby of ${peer}.`,
  promoting: () => 'This site is being promoted.',
  detached: () => 'The pair has ended. This site still has its recovery points.',
}

/** @param {Pair} p */
export const describeRole = p => p.two_primaries ? `Hosts can write at this site and at ${peerOf(p)}.`
  : p.role === 'primary' && !hasStandby(p) ? `This site has taken over from ${peerOf(p)}, and has no standby yet.`
    : roleTexts[p.role]?.(peerOf(p)) ?? p.role

/** @param {Status} s */
export function pairBadge(s) {
  const p = pairOf(s)
  if (p.two_primaries) return badge('bad', 'two primaries')
  if (s.alerts?.some(a => a.kind === 'standby-behind')) return badge('busy', 'behind')
  if (p.point && p.point !== p.whole_point) return badge('busy', 'partial')
  return p.role === 'none' ? '' : badge(p.point && ['standby', 'primary'].includes(p.role) ? 'good' : p.role === 'detached' ? 'quiet' : 'busy', p.role)
}

/**
 * noPointText stands for a missing recovery point. A restored catalog does not know what the other site has.
 * @param {Pair} p
 */
export const noPointText = p => p.role === 'unconfirmed' ? 'Not known' : p.role === 'detached' ? 'None' : 'None yet'

/** @param {string} t */
export const instant = t => `${time(t)} (${ago(t)})`

/** @param {Obstacle} o */
export const describeObstacle = o => `Obstacle to a promotion: ${o.text}.`

/** @param {Behind} b */
export function describeBehind(b) {
  const state = b.unreadable ? `has zeros for up to ${bytes(b.unreadable)} that the primary cannot read` : b.time ? `is as of ${instant(b.time)}` : 'is missing'
  return `${b.volume} ${state}${b.why ? `: ${b.why}` : ''}.`
}

/**
 * copyProgress shows how far a first copy is, and how long it still takes. Only the standby knows that.
 * @param {Pair} p
 */
export function copyProgress(p) {
  if (p.role !== 'standby') return hasStandby(p) && !p.point ? h('p', { class: 'hint' }, `The first copy is under way. ${peerOf(p)} shows its progress.`) : ''
  const [t] = tasksWhere(x => x.kind === 'standby-copy')
  if (!(t?.total > 0)) return p.point ? '' : progressBar('First copy', 0, 0, p.trouble ? 'The first copy waits.' : 'The first copy is under way.')
  return h('div', {}, t.state === 'running' ? 'First copy:' : 'The first copy waits:', taskBar(t, 'First copy'))
}

/**
 * recoveryPointCard shows the age of the newest recovery point, at both sites.
 * @param {Status} s
 */
export function recoveryPointCard(s) {
  const p = pairOf(s)
  return card('Recovery point', { icon: 'link', key: 'standby', more: ['#/standby', 'Standby site'] },
    h('div', { class: 'row' }, h('b', { class: 'large' }, p.point ? h('time', { datetime: p.point }, ago(p.point)) : noPointText(p)), pairBadge(s)),
    h('p', { class: 'hint' }, p.point && `${time(p.point)}. `, describeRole(p)), copyProgress(p), p.trouble && h('p', { class: 'hint' }, capital(p.trouble)))
}
