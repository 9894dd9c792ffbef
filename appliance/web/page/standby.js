// @ts-check
// The view of a pair of sites: its state, its guides, its recovery points and its settings.
import { h } from './dom.js'
import { want } from './store.js'
import { ago, bytes, span, time } from './format.js'
import { capital, hintLine, listing, loading } from './parts.js'
import { may } from './roles.js'
import { icon } from './icons.js'
import { card, heading, stats } from './widgets.js'
import { note } from './guide.js'
import { guideHref } from './guide_links.js'
import { copyProgress, describeBehind, describeObstacle, describeRole, hasStandby, instant, noPointText, pairBadge, pairOf, peerOf } from './standby_state.js'
import { recoveryPoints } from './standby_points.js'
import { confirmPrimaryButton, pairSettings } from './standby_settings.js'
import { inviteGuide, pairGuide } from './guide_standby_pair.js'
import { failbackGuide, moveGuide } from './guide_standby_move.js'
import { failoverGuide, promotionNotes, promotionProgress } from './guide_standby_promote.js'

/** @import { Guide } from './guide.js' */
/** @import { Pair } from './standby_state.js' */

/** @type {Record<string, Guide>} */
export const standbyGuides = { 'standby-move': moveGuide, 'standby-failover': failoverGuide, 'standby-failback': failbackGuide,
  'standby-invite': inviteGuide, 'standby-pair': pairGuide }

/**
 * guidesOfPair names the guides that suit the role of this site.
 * @param {Pair} p
 */
export function guidesOfPair(p) {
  if (p.role === 'primary') return hasStandby(p) && !p.two_primaries
    ? ['standby-move', 'standby-invite'] : ['standby-failback', ...p.promoted ? ['standby-failover'] : [], 'standby-invite', 'standby-pair']
  return { demoted: ['standby-move', 'standby-pair'], unconfirmed: ['standby-failback'], promoting: ['standby-failover'], detached: ['standby-failover', 'standby-pair'],
    standby: p.point ? ['standby-move', 'standby-failover', 'standby-pair'] : ['standby-pair'] }[p.role] ?? ['standby-invite', 'standby-pair']
}

export function standby() {
  const s = want('/v1/status')
  if (!s || s.refused) return loading()
  const p = pairOf(s)
  return h('div', {}, heading('Standby site', { back: ['#/protection', 'Protection'], badge: pairBadge(s), says: describeRole(p) }),
    p.role === 'none' && !p.promoted ? h('p', {}, 'A standby is a second cluster, often one machine in another building. It pulls the changes of your volumes ' +
      'through a VPN. After a fire the guests start there, without a restore.') : stateCard(p),
    may('POST /v1/standby/invite') && h('div', { class: 'tiles', 'data-key': 'guides' }, h('ul', { class: 'picks guides' }, guidesOfPair(p).map(guideTile))),
    recoveryPoints(s), pairSettings(p))
}

/** @param {string} name */
function guideTile(name) {
  const g = standbyGuides[name]
  return h('li', { 'data-key': name }, h('a', { href: guideHref(name) }, icon(g.icon), h('b', {}, g.title), h('span', { class: 'hint' }, g.says)))
}

/** maxBehind is how many of the volumes that are behind are described. */
const maxBehind = 5

/** @param {Pair} p */
const stateCard = p => card('State', { icon: 'info', key: 'state' },
  stats([['Recovery point', p.point ? ago(p.point) : noPointText(p), p.point && time(p.point)],
    ['Interval', p.every_seconds && span(p.every_seconds), p.volumes && (p.volumes.includes('*') ? 'all volumes that need a backup' : listing(p.volumes))],
    ['Speed limit', p.role === 'standby' && (p.limit ? `${bytes(p.limit)}/s` : 'None')]]),
  p.two_primaries && note('bad', 'Both sites serve the same volumes. Stop the guests at one of them, and make it the standby.'),
  p.role === 'promoting' ? promotionProgress(p) : [copyProgress(p), p.trouble && note('bad', capital(p.trouble))],
  p.obstacles?.filter(o => o.kind !== 'no-point').map(o => note('bad', describeObstacle(o))),
  p.failure && note('bad', `The last promotion was given up: ${p.failure}`),
  p.whole_point && p.whole_point !== p.point && note('busy', `The newest whole point is of ${instant(p.whole_point)}.`),
  p.behind?.slice(0, maxBehind).map(b => note('busy', describeBehind(b))),
  p.behind && p.behind.length > maxBehind && note('busy', `${p.behind.length - maxBehind} more volumes are behind.`),
  p.own_volumes && hintLine('These volumes of this site stay out of the pair unless an invitation names them: ', listing(p.own_volumes), '.'),
  confirmationNote(p), p.promoted && promotionNotes(p))

/**
 * confirmationNote asks the admin which site is the primary, if the sites cannot find that out.
 * @param {Pair} p
 */
function confirmationNote(p) {
  const text = p.role === 'unconfirmed' ? 'Look at the other site. If that is still the standby, confirm this one.'
    : p.former === 'unreachable' && `This site cannot ask ${peerOf(p)} whether it still serves. If that is gone for good, confirm this site.`
  return text && h('div', { class: 'note busy row' }, h('span', {}, text), confirmPrimaryButton())
}
