// The first view: whether data is safe, what to do if not, and a picture of the cluster.
import { h } from './dom.js'
import { want } from './store.js'
import { bytes, count, span } from './format.js'
import { badge, bar, commas, loading, table } from './parts.js'
import { may } from './roles.js'
import { icon } from './icons.js'
import { card, nothing } from './widgets.js'
import { isLoaded, later } from './view_loader.js'
import { eventList } from './events.js'
import { isAvailable, linkTo, stateOf } from './volume_columns.js'
import { history } from './history.js'
import { firstProblem, toneOf } from './status_colors.js'
import { nameOf, titleOf } from './volume_owners.js'
import { protectionSummary } from './protection_summary.js'
import { resyncsPaused } from './diagram_topology.js'
import { picture } from './diagram.js'
import { busiest, capacity, lastBackup } from './overview_cards.js'
import { withLinks } from './manual_links.js'

export function overview() {
  const s = want('/v1/status')
  if (!s || s.refused) return loading()
  const isCalm = !s.alerts?.length // in trouble the checklist moves below the problems
  return h('div', {}, verdict(s), isCalm && protectionSummary(s), glance(s), !isCalm && protectionSummary(s),
    resyncs(s), volumesNow(s), open(s), s.volumes.length ? history(['/v1/history']) : '',
    card('Latest events', { key: 'events', more: ['#/events', 'All events'] }, latest(want('/v1/events?limit=150'))))
}

/**
 * latest shows the events that admins may want to see at once. It leaves out their own commands, and technical
 * events.
 */
const latest = list => Array.isArray(list) ? eventList(list.filter(e => e.kind !== 'command' && !e.technical), true) : eventList(list)

/** verdict says whether data is safe. If not, it has the cause, one next step, and what follows for hosts. */
function verdict(s) {
  const v = s.safety ?? { level: 'busy', text: 'This node does not know yet whether the data is safe.' }, p = firstProblem(s), [tone, sign] = toneOf(s)
  return h('section', { class: `verdict ${tone}`, role: 'status' }, icon(sign),
    h('div', {}, h('h1', {}, (p ?? v).text), !p ? v.todo && h('p', {}, withLinks(v.todo))
      : [h('div', { class: 'next' }, h('b', {}, withLinks(p.todo)), nextStep(p, s)), h('p', {}, v.effect)],
      v.rooms_text && h('p', {}, v.rooms_text)))
}

/** recoveryPointCard is loaded only at a site that is one of a pair. */
const recoveryPointCard = later('standby_state.js', 'recoveryPointCard')

const nextStep = later('warning_remedies.js', 'nextStep')

/** warnings shows the warnings with their remedies. These need many modules, for which the overview does not wait. */
const warnings = later('warning_remedies.js', 'warnings')

/** withData leaves out volumes whose requests carried no data. A backup makes such requests to a volume that no host uses. */
const withData = load => load?.volumes && { ...load, volumes: load.volumes.filter(l => l.read.throughput + l.write.throughput > 0) }

/** ofHosts leaves out the standby volumes, which no host uses. Their load is that of the copies from the primary. */
function ofHosts(load, s) {
  const copies = new Set(s.volumes.filter(v => v.standby_of).map(v => v.name))
  return load && { ...load, volumes: load.volumes.filter(l => !copies.has(l.volume)) }
}

/** glance has the picture of the cluster, the warnings below it, and the cards beside it if the nodes leave room. */
function glance(s) {
  const load = s.leader ? ofHosts(withData(want('/v1/load', 8000)), s) : null, available = s.volumes.filter(v => isAvailable(v) && !v.demoted).length
  return h('div', { class: s.nodes.length > 4 ? 'glance many' : 'glance', 'data-key': 'glance' },
    card('Cluster', { icon: 'nodes', key: 'cluster', more: s.volumes.length ? ['#/volumes', `${available} of ${count(s.volumes.length, 'volume')} available`] : undefined },
      picture(s, { sessions: want('/v1/sessions', 8000)?.sessions, disks: want('/v1/disks', 60_000)?.disks, load: load?.volumes })),
    s.alerts?.length || s.problems || isLoaded('warning_remedies.js') ? warnings(s) : '',
    h('div', { 'data-key': 'cards' }, s.standby && recoveryPointCard(s), capacity(s), lastBackup(s), busiest(load)))
}

/** open names the volumes that every machine can use, with links to the pages on which they can be closed. */
function open(s) {
  if (!s.open) return ''
  const names = new Set(s.open.volumes), all = s.volumes.filter(v => names.has(v.name))
  return card('Open to every machine', { icon: 'lock', key: 'open' },
    h('p', {}, commas(all.slice(0, most).map(linkTo)), all.length > most ? ` and ${all.length - most} more` : '',
      '. Any machine that reaches the cluster can use ', all.length === 1 ? 'this volume' : 'these volumes', ', because anybody can fake an initiator name.'),
    h('p', { class: 'hint' }, 'Enter the addresses of the hosts under Access on the page of the volume, or under ', h('a', { href: '#/hosts' }, 'Hosts'),
      '. The Proxmox plugin restricts access to its disks when their guests start.'))
}

/** resyncs shows the running resyncs: how much data is left to copy, and how long that takes. */
function resyncs(s) {
  const all = s.volumes.flatMap(v => v.replicas.filter(r => r.state === 'resync').map(r => ({ v, r })))
  if (!all.length || resyncsPaused(s)) return ''
  return card('Running resyncs', { key: 'resyncs', more: ['#/tasks', 'All tasks'] }, table('Running resyncs', ['Volume', 'To node', 'Progress', 'Data left', 'Time left'],
    all.map(({ v, r }) => ({ key: v.id + r.node, cells: [
      linkTo(v), r.node, bar(`Resync of ${nameOf(v)} to ${r.node}`, r.resync_done, r.resync_total, ''),
      bytes(r.resync_total - r.resync_done), span(r.resync_eta_seconds)] }))))
}

const most = 6 // how many volumes are named at most

/** volumesNow names the volumes with a problem, or says that there are no volumes. */
function volumesNow(s) {
  if (!s.volumes.length) {
    return h('section', { 'data-key': 'volumes' }, nothing('volumes', ['There are no volumes yet. ', may('POST /v1/volumes') && h('a', { href: '#/volumes' }, 'Create the first volume')]))
  }
  const troubled = ['bad', 'busy'].flatMap(kind => s.volumes.filter(v => stateOf(v)[0] === kind))
  return !troubled.length ? '' : card(`${count(troubled.length, 'volume')} with a problem`, { key: 'volumes', more: ['#/volumes', 'All volumes'] },
    h('ul', { class: 'troubled' }, troubled.slice(0, most).map(v => h('li', {}, v.belongs_to && `${titleOf(v)}: `, linkTo(v), ' ', badge(...stateOf(v)))),
      troubled.length > most ? h('li', {}, `and ${troubled.length - most} more`) : ''))
}
