// The view of what is running, what has happened, and what people and programs have done.
import { h } from './dom.js'
import { redraw, want } from './store.js'
import { bytes, parseRate, shell } from './format.js'
import { badge, hintLine, table, timeAgo, whenLoaded } from './parts.js'
import { asks, form } from './form.js'
import { choose, query } from './list.js'
import { heading } from './widgets.js'
import { eventList, newest } from './events.js'
import { auditLog } from './audit_log.js'
import { may } from './roles.js'
import { dialogButton } from './dialog.js'
import { allTasks, taskTable } from './task_progress.js'

/** pause offers to pause resyncs and scrubs, or to let them go on, and to remove a speed limit. */
function pause(r) {
  if (!r || r.refused) return ''
  const to = (body, text, says, cli) => asks({ text, key: 'resync', title: text, says, danger: !!body.paused, change: { path: '/v1/resync', body }, cli: `pmsapp resync ${cli}` })
  return h('div', {}, r.paused ? ['Resyncs and scrubs are paused. ', to({ paused: false }, 'Resume', 'Out-of-sync replicas are resynced now, alongside the I/O of hosts.', 'resume')]
    : to({ paused: true }, 'Pause resyncs', 'Scrubs pause, too. Until you resume them, degraded volumes stay degraded. You need not pause resyncs to protect hosts: they slow down by themselves when hosts need the disks.', 'pause'),
  r.limit > 0 ? [` The speed limit is ${bytes(r.limit)} per second. `, to({ limit: 0 }, 'Remove the limit', 'Resyncs still slow down when hosts need the disks.', 'limit 0')] : '', ' ', limitButton(r))
}

/**
 * limitIn returns the bytes per second of a limit for resyncs, in which a number without a unit counts in MiB.
 * @type {(typed: string) => number}
 */
const limitIn = typed => /^\d+$/.test(typed) ? Number(typed) * 2 ** 20 : parseRate(typed)

const limitButton = r => dialogButton('Limit resyncs', () => form({
  key: 'resync-limit', button: 'Save',
  fields: [{ name: 'limit', label: 'MiB per second', value: String(Math.ceil(r.limit / 2 ** 20)),
    check: x => limitIn(x) <= 2 ** 40 ? '' : 'Type a number from 0 to 1048576, or a speed such as 500 Mbit/s.',
    hint: 'For all resyncs and scrubs together; 0 is no limit. With a limit, volumes stay degraded for longer.' }],
  send: f => ({ path: '/v1/resync', body: { limit: limitIn(f.limit) } }),
  cli: f => `pmsapp resync limit ${shell(f.limit || 'MIB')}`,
}))

function running() {
  const now = allTasks()
  return h('section', {}, h('header', {}, h('h2', {}, 'Running tasks'), pause(want('/v1/resync'))), whenLoaded(now, () => taskTable(now)))
}

const changes = list => [table('Audit log', ['Time', 'User', 'Change', 'Result'], newest(list.filter(e => e.kind === 'command')).map(e => {
  const { by: who = '', did: what = e.text, call, error: why } = e.arguments ?? {}
  return { key: e.key, cells: [timeAgo(e.time), who,
    [what, call ? hintLine(call) : ''], why ? [badge('bad', 'failed'), ` ${why}`] : badge('good', 'done')] }
}), 'There are no changes yet.'), h('p', { class: 'hint' }, 'Changes that were refused are not listed.')]

/** audited shows admins the audit log, and other users the changes that the event log has. */
const audited = list => may('GET /v1/audit') ? auditLog()
  : [changes(list), h('p', { class: 'hint' }, 'Admins see the whole log, with failures and addresses.')]

/** technical says whether the events are shown that only engineers need. */
let technical = false

/** filters has for each filter its name in the address, its text, and the levels that it leaves. */
const filters = [['all', 'All'], ['problems', 'Problems', ['warning', 'critical']], ['critical', 'Critical', ['critical']], ['changes', 'Audit log']]

/** events shows the tasks and the events. `usual` is the filter if the address names none. */
export function events(usual = 'all') {
  const list = want('/v1/events?limit=500'), [only, , left] = filters.find(([name]) => name === (new URLSearchParams(query()).get('only') ?? usual)) ?? filters[0]
  const filter = h('div', { class: 'ranges', role: 'group', 'aria-label': 'Which events' }, filters.map(([name, text]) =>
    h('button', { type: 'button', class: 'small', 'aria-pressed': String(name === only), onclick: () => choose({ only: name === usual ? '' : name }) }, text)))
  const toggle = h('input', { type: 'checkbox', id: 'technical', checked: technical, onchange: e => { technical = e.target.checked; redraw() } })
  return h('div', {}, heading('Events'), running(),
    h('section', {}, h('header', {}, filter, only !== 'changes' && h('label', { class: 'hint' }, toggle, ' Show technical events')),
      !Array.isArray(list) ? eventList(list) : only === 'changes' ? audited(list) : eventList(list.filter(e => (technical || !e.technical) && (!left || left.includes(e.level))))))
}

export const tasks = () => events('changes')
