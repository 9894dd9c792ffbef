// @ts-check
// The warnings that a volume, share, guest, pool or node shows on its own page.
import { h } from './dom.js'
import { sentence } from './parts.js'
import { explanationLink, remedy, warningItem } from './warning_remedies.js'

/** @import { Alert, Status } from './guide.js' */
/** @import { AlertSummary } from './status_colors.js' */

const levels = ['critical', 'warning', 'info']

/**
 * fullAlertOf finds a warning in the status, which has its buttons. Among similar warnings it stands for one volume.
 * @type {(own: AlertSummary, s: Status) => Alert | undefined}
 */
function fullAlertOf({ kind, subject, text }, s) {
  const similar = (s.alerts ?? []).filter(a => a.kind === kind && a.subject?.node === subject.node &&
    [a.subject?.name, ...a.likewise ?? []].includes(subject.name))

  return similar.find(a => a.text === text) ?? similar[0]
}

/**
 * buttonsOf returns the buttons of a warning, without those that would only open the present page.
 * @type {(own: AlertSummary, s: Status) => any[]}
 */
function buttonsOf(own, s) {
  const alert = fullAlertOf(own, s)
  const all = alert ? [remedy(alert, s)].flat(Infinity) : []

  return all.filter(button => button && button.getAttribute('href') !== location.hash)
}

/**
 * ownWarnings is the section with the warnings of some things, the most serious first. It is empty if they have none.
 * @type {(alerts: AlertSummary[] | undefined, s: Status | null) => any}
 */
export function ownWarnings(alerts = [], s) {
  const distinct = [...new Map(alerts.map(a => [a.text, a])).values()]
  if (!distinct.length) return ''

  distinct.sort((a, b) => levels.indexOf(a.level) - levels.indexOf(b.level))
  const items = distinct.map(a => warningItem(a.text, a.level, [sentence(a.text), explanationLink(a)], s ? buttonsOf(a, s) : ''))

  return h('section', { class: 'warnings', 'data-key': 'own-warnings' }, h('h2', {}, 'Warnings'), h('ul', {}, items))
}
