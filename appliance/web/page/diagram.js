// @ts-check
// The diagram of the cluster. Its boxes are links, its wires are a drawing behind them, and "As text" has the same
// information.
import { drawn, h } from './dom.js'
import { known, redraw } from './store.js'
import { count, formatThroughput } from './format.js'
import { badge, nodeHref, poolLink } from './parts.js'
import { perSecond } from './chart_axes.js'
import { icon } from './icons.js'
import { meter } from './widgets.js'
import { differAtEnd, hostsOf, linksOf, machinesOf, sum } from './diagram_topology.js'
import { layout, maxPoolRows, mostHosts } from './diagram_layout.js'

/**
 * @typedef {import('./diagram_topology.js').Host} Host
 * @typedef {import('./diagram_topology.js').Machine} Machine
 * @typedef {import('./diagram_topology.js').Link} Link
 * @typedef {import('./diagram_layout.js').Box} Box
 * @typedef {import('./diagram_layout.js').Wire & {key: string, kind: string, flows?: boolean, sign?: string, text?: string}} Wire
 */

/**
 * width is the space that is available for the diagram, in pixels. It is a guess until the browser has placed the
 * diagram once.
 */
let width = Math.min(740, innerWidth - 58)

const widthObserver = new ResizeObserver(([{ contentRect }]) => {
  if (!contentRect.width || Math.floor(contentRect.width) === width) return
  width = Math.floor(contentRect.width)
  requestAnimationFrame(redraw)
})

/** observeWidth follows the width of the diagram that is on the page. */
function observeWidth() {
  const room = document.querySelector('.picture')
  widthObserver.disconnect()
  if (room) widthObserver.observe(room)
}

/** maxLinks is how many links get a wire of their own. The text version lists all of them. */
const maxLinks = 4

/**
 * picture shows the cluster.
 * @param {any} status
 * @param {{sessions?: any[], disks?: any[], load?: import('./diagram_topology.js').Load[]}} more  the optional data, as far as it has been loaded
 */
export function picture(status, { sessions, disks = [], load }) {
  const all = hostsOf(status, sessions, load ?? []), nodes = machinesOf(status, disks, load ?? []), names = nodes.map(n => n.name)
  const links = linksOf(status).filter(l => names.includes(l.from) && names.includes(l.to)), own = links.slice(0, maxLinks)
  const hosts = hostsThatFit(all, sessions), at = layout(width, hosts.length, nodes, own.length)
  /** @type {Wire[]} */
  const wires = [
    ...hosts.map((x, i) => ({ ...at.uplink(i), key: `host ${x.key}`, kind: status.leader ? x.kind : 'bad', flows: x.flows })),
    ...nodes.flatMap((n, i) => n.witness || !n.up ? [] : { ...at.feed(i), key: `feed ${n.name}`, kind: n.serves ? 'good' : 'idle', flows: n.flows })
      .sort((a, b) => b.kind.localeCompare(a.kind)), // where wires overlap, those in use are on top
    ...at.shape === 'pair' ? pairWires(at, nodes, own) : busWires(at, nodes, own)]
  queueMicrotask(observeWidth)
  return h('figure', { class: `picture as-${at.shape}${known.trouble ? ' old' : ''}`, 'aria-label': 'The hosts, nodes and pools of the cluster' },
    h('div', { style: `height: ${at.height}px`, class: `${differAtEnd(names) ? 'alike-nodes' : ''} ${differAtEnd(all.map(x => x.name)) ? 'alike-hosts' : ''}` },
      drawn('svg', { 'aria-hidden': true }, wires.map(w => drawn('g', { class: `wire ${w.kind}`, 'data-key': w.key },
        drawn('path', { d: w.d }), w.flows && drawn('path', { class: 'flow', d: w.d })))),
      hosts.map((x, i) => hostBox(x, at.hosts[i])), hubBox(status, load, at.hub), nodes.map((n, i) => nodeBox(n, at.nodes[i])),
      wires.filter(w => w.sign).map(w => h('span', { class: `flag ${w.kind}`, style: `left: ${w.x}px; top: ${w.y}px`, title: w.text,
        'aria-hidden': true, 'data-key': `sign ${w.key}` }, icon(w.sign ?? ''), w.text && h('span', {}, w.text)))),
    h('figcaption', {}, h('details', {}, h('summary', {}, 'As text'),
      h('ul', {}, [...links, ...nodes, ...all].map(x => h('li', {}, x.words))))))
}

/**
 * hostsThatFit returns as many hosts as fit in the width. The last one may stand for all others.
 * @param {Host[]} all
 * @param {any[] | undefined} sessions
 * @returns {Host[]}
 */
function hostsThatFit(all, sessions) {
  const most = mostHosts(width), rest = all.slice(most - 1), up = rest.filter(x => x.kind === 'good').length
  const other = { key: ' others', href: '#/hosts', icon: 'hosts', flows: rest.some(x => x.flows), words: '' }
  if (!all.length) return [{ ...other, name: 'Hosts', detail: sessions ? 'none connected' : 'not known', kind: 'idle' }]
  if (all.length <= most) return all
  return [...all.slice(0, most - 1), { ...other, name: `${rest.length} more`, detail: `${up} connected`, kind: up ? 'good' : 'idle' }]
}

/**
 * offlineWireStyle returns how the wire to an offline node looks.
 * @param {Machine} n
 */
const offlineWireStyle = n => n.kind === 'bad' ? { kind: 'bad', sign: 'cross' } : { kind: 'idle' }

/**
 * linkWire returns the wire of a link.
 * @param {import('./diagram_layout.js').Places} at
 * @param {Machine[]} nodes
 * @param {Link} l
 * @param {number} lane
 * @returns {Wire}
 */
function linkWire(at, nodes, l, lane) {
  const [from, to] = [l.from, l.to].map(name => nodes.findIndex(n => n.name === name))
  const [back, on] = at.shape === 'column' ? ['up', 'down'] : ['left', 'right']
  return { ...at.between(from, to, lane), key: `${l.kind} ${l.from} ${l.to} ${lane}`, kind: l.kind, text: l.text, flows: l.kind === 'resync',
    sign: l.kind === 'bad' ? 'cross' : from < to ? on : back }
}

/**
 * pairWires returns the wires between the nodes of a pair, and to their witnesses.
 * @param {import('./diagram_layout.js').Places} at
 * @param {Machine[]} nodes
 * @param {Link[]} links
 * @returns {Wire[]}
 */
const pairWires = (at, nodes, links) => nodes.flatMap((a, i) => nodes.flatMap((b, j) => {
  if (j <= i || a.witness) return []
  const own = links.filter(l => [l.from, l.to].every(name => name === a.name || name === b.name)), offline = [a, b].find(n => !n.up)
  if (own.length && !offline) return own.slice(0, b.witness ? 1 : 3).map((l, lane) => linkWire(at, nodes, l, lane))
  const wire = { ...b.serves > a.serves ? at.between(j, i, 0) : at.between(i, j, 0), key: `link ${a.name} ${b.name}` }
  if (offline) return { ...wire, ...offlineWireStyle(offline) }
  if (b.witness) return { ...wire, kind: 'vote' }
  const both = { ...wire, flows: a.written && b.written }
  if (a.behind || b.behind) return { ...both, kind: 'resync', sign: 'warning', text: 'not in sync' }
  return a.mirrored ? { ...both, kind: 'mirror', sign: 'check', text: 'in sync' } : { ...wire, kind: 'vote' }
}))

/**
 * busWires returns the bus, the wire from each node to it, and those of the links.
 * @param {import('./diagram_layout.js').Places} at
 * @param {Machine[]} nodes
 * @param {Link[]} links
 * @returns {Wire[]}
 */
const busWires = (at, nodes, links) => [{ d: at.bus ?? '', x: 0, y: 0, key: 'bus', kind: 'mirror', flows: nodes.filter(n => n.written).length > 1 },
  ...nodes.flatMap((n, i) => !at.stub ? [] : { ...at.stub(i), key: `stub ${n.name}`, ...n.up ? { kind: n.witness ? 'vote' : 'mirror' } : offlineWireStyle(n) }),
  ...links.map((l, i) => linkWire(at, nodes, l, i + 1))]

/** @param {Box} b */
const boxStyle = b => `left: ${b.x}px; top: ${b.y}px; width: ${b.w}px; height: ${b.h}px`

/**
 * @param {Host} x
 * @param {Box} box
 */
const hostBox = (x, box) => h('a', { class: `host ${x.kind}`, href: x.href, style: boxStyle(box), title: x.words || undefined, 'data-key': `host ${x.key}` },
  icon(x.icon), h('span', {}, h('b', {}, h('bdi', {}, x.name)), h('small', {}, x.detail)))

/**
 * hubBox shows how much all hosts read and write.
 * @param {any} status
 * @param {import('./diagram_topology.js').Load[] | undefined} load
 * @param {Box} box
 */
function hubBox(status, load, box) {
  const total = (/** @type {'iops' | 'throughput'} */ figure) => sum(load ?? [], l => l.read[figure] + l.write[figure])
  const says = !status.leader ? [icon('cross'), h('b', {}, 'No quorum: I/O is paused')] : !load?.length ? [icon('activity'), load ? 'no reads or writes' : 'iSCSI and NFS']
    : [icon('activity'), h('span', {}, h('b', {}, perSecond(total('iops'))), ' IOPS'), h('b', {}, formatThroughput(total('throughput')))]
  return h('div', { class: status.leader ? 'hub' : 'hub bad', style: boxStyle(box), title: load?.length ? 'The average of the last minute' : undefined, 'data-key': 'hub' }, says)
}

/**
 * nodeBox shows a node with its pools. If they do not all fit, those with a problem come first.
 * @param {Machine} n
 * @param {Box} box
 */
function nodeBox(n, box) {
  const fit = n.disks.length <= maxPoolRows, order = ['bad', 'busy', 'idle', 'good']
  const disks = fit ? n.disks : n.disks.toSorted((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind)).slice(0, maxPoolRows - 1)
  const kind = n.kind === 'good' && (n.warned || n.behind || n.disks.some(d => d.kind === 'bad' || d.kind === 'busy')) ? 'busy' : n.kind
  return h('div', { class: `node ${kind}`, style: boxStyle(box), 'data-key': `node ${n.name}` },
    h('div', { class: 'head' }, icon(kind === 'bad' ? 'cross' : kind === 'busy' ? 'warning' : n.witness ? 'witness' : 'nodes'),
      h('a', { href: nodeHref(n.name), title: n.words }, h('bdi', {}, n.name)), badge(n.kind, n.state), h('small', {}, n.detail)),
    n.copied === undefined ? '' : meter(`Resyncs to ${n.name}`, n.copied, 'busy'),
    h('ul', {}, disks.map(({ pool, kind, text, name }) => h('li', { class: kind, title: `${pool.path}: ${kind === 'bad' && pool.state !== 'ok' ? pool.state : text}` },
      icon(kind === 'bad' ? 'cross' : kind === 'busy' ? 'warning' : 'disk'), poolLink(n.node, pool, name), h('small', {}, text),
      n.up && pool.state === 'ok' && meter(`${n.name} ${pool.path}`, 1 - pool.free / pool.size, kind === 'good' ? '' : kind))),
    fit ? '' : h('li', {}, icon('disk'), h('a', { href: nodeHref(n.name) }, count(n.disks.length - disks.length, 'more pool')))))
}
