// @ts-check
// The audit log, as admins see it: all changes and logins, with filters and a download.
import { h } from './dom.js'
import { want } from './store.js'
import { ago, digits, time } from './format.js'
import { badge, hintLine, table, unbroken, whenLoaded } from './parts.js'
import { choose, query } from './list.js'
import { manualLink } from './manual_links.js'

/** @typedef {import('../api_types.js').AuditRecord} Entry */
/** @typedef {import('../api_types.js').AuditLog} Log */

/** choices has the choices of what to list: the name in the address, the text, and the query of the call. */
const choices = [['', 'Changes and logins', ''], ['change', 'Changes', 'kind=change'],
  ['login', 'Logins', 'kind=login'], ['failed', 'Failures', 'failed=1']]

/** searchRest is for how many ms the result of a search is good. A search may read the whole log. */
const searchRest = 60_000

/** auditLog shows the entries that the address selects. */
export function auditLog() {
  const chosen = new URLSearchParams(query())
  const filter = new URLSearchParams(choices.find(([name]) => name === chosen.get('what'))?.[2])
  for (const key of ['search', 'since', 'until']) if (chosen.get(key)) filter.set(key, chosen.get(key) ?? '')
  const before = chosen.get('before') ?? ''
  const log = want(`/v1/audit?limit=50&before=${encodeURIComponent(before)}&${filter}`,
    filter.has('search') ? searchRest : 0)
  return h('div', { class: 'audit', 'data-key': 'audit' }, toolbar(chosen, filter),
    whenLoaded(log, () => entries(log, before)))
}

/** @type {(chosen: URLSearchParams, filter: URLSearchParams) => HTMLElement} */
function toolbar(chosen, filter) {
  /** @type {(name: string) => object} */
  const chooses = name => ({
    onchange: (/** @type {any} */ e) => choose({ [name]: e.target.value.trim(), before: '' }) })
  /** @type {(name: string, label: string) => HTMLElement} */
  const day = (name, label) => h('label', { class: 'hint' }, label,
    h('input', { type: 'date', value: chosen.get(name), ...chooses(name) }))
  return h('div', { class: 'toolbar' },
    h('input', { type: 'search', class: 'find', placeholder: 'User, address or name', value: chosen.get('search'),
      'aria-label': 'Search in the audit log', ...chooses('search') }),
    h('select', { 'aria-label': 'Which entries', ...chooses('what') },
      choices.map(([value, text]) => h('option', { value, selected: value === (chosen.get('what') ?? '') }, text))),
    day('since', 'From'), day('until', 'To'),
    h('a', { class: 'button', download: true, href: `/v1/audit.csv?${filter}` }, 'Download CSV'))
}

/** @type {(log: Log, before: string) => unknown[]} */
function entries(log, before) {
  /** @type {(text: string, to: string | number) => HTMLElement} */
  const turn = (text, to) =>
    h('button', { type: 'button', class: 'small', 'data-key': text, onclick: () => choose({ before: to }) }, text)
  return [
    table('Audit log', ['Time', 'User', 'Address', 'What', 'Result'], log.entries.map(row), 'No entry matches.', 0),
    h('p', { class: 'row' }, before && turn('Newest entries', ''),
      log.more && turn('Older entries', log.entries.at(-1)?.number ?? '')),
    log.categories.map(c => c.evicted_until && h('p', { class: 'note' },
      `The ${c.title} have reached their limit, and are complete only since ${time(c.evicted_until)}.`)),
    h('p', { class: 'hint' }, 'The download has all entries that match. Its times, and the days above, are in UTC. ',
      manualLink('AUDIT', 'What the log records'))]
}

/** @type {Record<string, string>} */
const failures = { role: 'not allowed', token: 'refused', wait: 'refused', 'no-leader': 'no quorum' }

/** @param {Entry} e */
function row(e) {
  const hint = [e.first && `${digits(e.count)} times since ${time(e.first)}`, e.call]
  const result = e.result === 'ok' ? badge('good', 'done') : e.result === 'unfinished' ? badge('quiet', 'not finished')
    : e.result === 'cancelled' ? badge('quiet', 'cancelled') : badge('bad', failures[e.result] ?? 'failed')
  return { key: String(e.number), cells: [h('time', { datetime: e.time, title: ago(e.time) }, time(e.time)),
    e.who ?? 'somebody', unbroken(e.from),
    h('div', {}, e.action, hint.map(text => text && hintLine(text))), result] }
}
