// Which hosts are connected now.
import { h, visible } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and } from './format.js'
import { hintLine, table, timeAgo } from './parts.js'

/** whose names the host that has a session, or else its machine in an address group, or else the initiator. */
const whose = s => s.host || s.machine || s.initiator

const sessionsOf = v => `${path('volumes', v.name)}?sessions=1`

/** connected is a sentence that says which hosts are connected now: to the volume v or, without v, to any volume. */
export function connected(v) {
  const said = h('span', { role: 'status' }, 'Checking which hosts are connected …')
  get(v ? sessionsOf(v) : '/v1/sessions').catch(() => ({})).then(a => {
    said.textContent = visible([connections(a), away(a)].filter(Boolean).join(' '))
  })
  return said
}

/** away names the nodes that are away. No host can use a volume through them, so they leave nothing unknown. */
const away = ({ away_nodes: list = [] }) => list.length ? `(${and(list)} ${list.length > 1 ? 'are' : 'is'} offline.)` : ''

/** connections says which hosts are connected, as far as that is known. */
function connections({ sessions, silent_nodes: silent = [] }) {
  const all = [...new Set((sessions ?? []).map(whose))], more = all.length - 8
  const why = silent.length ? `${and(silent)} did not answer` : ''
  if (all.length) return `Connected now: ${and(more > 1 ? [...all.slice(0, 8), `${more} more`] : all)}.${why && ` There may be others: ${why}.`}`
  return sessions && !why ? 'No host is connected.' : `Which hosts are connected is not known${why && `: ${why}`}.`
}

/** logins shows which hosts use a volume now. */
export function logins(v) {
  const now = want(sessionsOf(v))
  if (!now) return h('p', { class: 'empty' }, 'Checking which hosts are connected …')
  if (!now.sessions) return h('p', { class: 'empty' }, 'Which hosts are connected is not known.')
  return [now.sessions.length ? sessions(now.sessions.map(s => ({ s, what: whose(s) })), 'Connected host')
    : now.silent_nodes?.length ? '' : h('p', { class: 'empty' }, 'No host is connected.'), silence(now)]
}

/** silence names the nodes that did not say which hosts are connected to them, and the nodes that are away. */
const silence = now => [now.silent_nodes?.length ? h('p', { class: 'hint' }, `${and(now.silent_nodes)} did not answer, so which hosts are connected there is not known.`) : '',
  away(now) && h('p', { class: 'hint' }, away(now))]

/** origin is the address of a session, after the name of its machine if an address group has that. */
const origin = ({ machine, remote }) => `${machine ? `${machine}, ` : ''}${remote.replace(/:\d+$/, '')}`

const sessions = (list, head) => table('Connected hosts', [head, 'Address', 'Node', 'Since'], list.map(({ s, what }) => ({
  key: [s.node, s.initiator, s.remote, s.target].join(), cells: [what, origin(s), s.node,
    timeAgo(s.since)] })), '')

/** others shows the connected initiators that belong to no host of the list. */
export function others(volumes) {
  const now = want('/v1/sessions')
  if (!now) return ''
  if (!now.sessions) return h('p', { class: 'hint' }, 'Which other initiators are connected is not known.')
  const names = new Map(volumes.filter(v => v.lun).map(v => [v.lun.target.toLowerCase(), v.name]))
  const strange = now.sessions.filter(s => !s.host).map(s => ({ s, what: [s.initiator,
    hintLine(names.get(s.target.toLowerCase()) ?? s.target)] }))
  return [silence(now), strange.length ? h('section', {}, h('h2', {}, 'Other connected initiators'),
    h('p', {}, 'They belong to no host of this list. Volumes are exported to them by their names.'), sessions(strange, 'Initiator and volume')) : '']
}
