// The first view: whether data is safe, and what to do if not.
import { h } from './dom.js'
import { known, want } from './store.js'
import { and, bytes, count, span } from './format.js'
import { badge, bar, capital, poolLink, table } from './parts.js'
import { may } from './roles.js'
import { asks } from './form.js'
import { eventList } from './events.js'
import { stateOf } from './volumes.js'
import { filled, fullIn, poolState } from './nodes.js'
import { history } from './history.js'
import { classSpace } from './classes.js'

export function overview() {
  const s = want('/v1/status')
  if (!s || s.refused) return h('p', {}, 'Loading …')
  return h('div', {}, verdict(s), problems(s), open(s), busy(s), volumesNow(s), s.volumes.length ? history('/v1/history') : '', classSpace(s), pools(s),
    h('section', {}, h('h2', {}, 'Latest events'), latest(want('/v1/events?limit=150'))))
}

/**
 * latest shows the events that admins may want to see at once. It leaves out their own commands, and technical
 * events.
 */
function latest(list) {
  if (!Array.isArray(list)) return eventList(list)
  return [eventList(list.filter(e => e.kind !== 'command' && !e.technical), true), h('p', {}, h('a', { href: '#/events' }, 'All events'))]
}

/** verdict says in one sentence whether data is safe. */
function verdict(s) {
  const v = s.safety ?? { level: 'busy', text: 'This node does not know yet whether the data is safe.' }
  return h('section', { class: `verdict ${v.level}`, role: 'status' }, h('h1', {}, v.text), v.todo ? h('p', {}, v.todo) : '')
}

/** problems lists the present warnings. */
function problems(s) {
  if (!s.alerts?.length) return ''
  return h('section', {}, h('h2', {}, count(s.alerts.length, 'warning')),
    h('ul', { class: 'alerts' }, s.alerts.map(a => h('li', { 'data-key': a.kind + a.text }, capital(a.text), ' ', place(s, a), ' ', remedy(a)))))
}

/** open names the volumes that every machine can use, with links to the pages on which they can be closed. */
function open(s) {
  if (!s.open) return ''
  const all = s.volumes.filter(v => s.open.volumes.includes(v.name))
  return h('section', {}, h('h2', {}, 'Open to every machine'),
    h('p', {}, all.slice(0, most).map((v, i) => [i ? ', ' : '', link(v)]), all.length > most ? ` and ${all.length - most} more` : '',
      '. Any machine that reaches the cluster can use ', all.length === 1 ? 'this volume' : 'these volumes', ', because anybody can claim the name of an initiator.'),
    h('p', { class: 'hint' }, 'Name the addresses of the hosts under Access on the page of the volume, or under ', h('a', { href: '#/hosts' }, 'Hosts'),
      '. The Proxmox plugin closes its disks when their guests start.'))
}

/** olderViews has the views for the warnings of an older leader, which names none. The keys are the first words of kinds. */
const olderViews = { 'two-voters|node|no-pool|pool|draining|upgrade|leftover': 'nodes', 'replica|volume|target|host-path': 'volumes', resync: 'tasks', receiver: 'settings' }

/** place links to the view where something can be done about a warning. For a single volume, that is its own page. */
function place(s, a) {
  const at = a.subject ? a.view : Object.entries(olderViews).find(([kinds]) => new RegExp(`^(${kinds})`).test(a.kind))?.[1]
  const v = at === 'volumes' && !a.likewise && s.volumes.find(v => v.name === a.subject?.name)
  return v ? link(v) : at ? h('a', { href: `#/${at}` }, at === 'nodes' ? 'Nodes and pools' : at[0].toUpperCase() + at.slice(1)) : ''
}

/** remedy offers the call that mends a warning. If the call needs more input, the form for it is in the warning's view. */
const remedy = ({ text, remedy: r }) => !r || r.needs ? '' : asks({ text: r.label, key: `remedy-${r.command}`, title: r.label, says: [capital(text), r.effect],
  danger: false, change: { method: r.method, path: r.path, body: r.body }, cli: r.command })

/** busy shows the running resyncs: how much data is left to copy, and how long that takes. */
function busy(s) {
  const all = s.volumes.flatMap(v => v.replicas.filter(r => r.state === 'resync').map(r => ({ v, r })))
  if (!all.length) return ''
  return h('section', {}, h('h2', {}, 'Running resyncs'), table('Running resyncs', ['Volume', 'To node', 'Progress', 'Data left', 'Time left'],
    all.map(({ v, r }) => ({ key: v.id + r.node, cells: [
      link(v), r.node, bar(`Resync of ${v.name} to ${r.node}`, r.resync_done, r.resync_total, ''),
      bytes(r.resync_total - r.resync_done), span(r.resync_eta_seconds)] }))))
}

const link = v => h('a', { href: `#/${v.share ? 'shares' : 'volumes'}/${encodeURIComponent(v.name)}` }, v.name)

const most = 6 // how many volumes are named at most

/** volumesNow names the volumes with a problem, or all if they are few. */
function volumesNow(s) {
  const bad = s.volumes.filter(v => stateOf(v)[0] !== 'good').sort((a, b) => stateOf(a)[0].localeCompare(stateOf(b)[0])) // "bad" comes before "busy"
  const served = s.volumes.filter(v => stateOf(v)[0] !== 'bad').length, named = s.volumes.length <= most ? s.volumes : bad
  return h('section', {}, h('h2', {}, 'Volumes'), !s.volumes.length ? h('p', {}, 'There are no volumes yet. ', may('operator') && h('a', { href: '#/volumes' }, 'Create the first volume'))
    : [h('p', {}, `${served} of ${count(s.volumes.length, 'volume')} available${bad.length ? `, ${bad.length} with a problem:` : ', without problems.'}`),
      h('p', {}, named.slice(0, most).map((v, i) => [i ? ', ' : '', link(v), ' ', badge(...stateOf(v))]),
        named.length > most ? [' and ', h('a', { href: '#/volumes' }, `${named.length - most} more`)] : '')])
}

function pools(s) {
  const storage = s.nodes.filter(n => n.role === 'storage')
  const away = s.nodes.filter(n => n.state !== 'alive').map(n => n.name)
  return h('section', {}, h('h2', {}, 'Nodes'), h('p', {}, away.length ? `${and(away)} ${away.length === 1 ? 'is' : 'are'} away.`
    : `All ${s.nodes.length} nodes are up.`, known.trouble ? ' (This is old.)' : ''),
  h('ul', { class: 'pools' }, storage.flatMap(n => n.pools.map(p => h('li', { 'data-key': n.name + p.path },
    h('b', {}, n.name), ' ', poolLink(n, p), ' ', p.size > 0 ? filled(n, p) : poolState(s, n, p),
    p.days_left >= 0 && p.days_left < 90 ? `, full in ${fullIn(p)}` : '')))))
}
