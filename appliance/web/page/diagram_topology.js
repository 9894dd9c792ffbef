// @ts-check
// What the diagram of the cluster shows: its hosts, nodes and links, each with a state and a description as text.
import { and, bytes, count, span } from './format.js'
import { poolTitle } from './pool_titles.js'
import { isInactive } from './status_colors.js'

/**
 * @typedef {'good' | 'busy' | 'bad' | 'idle'} Kind
 *
 * @typedef {object} Host
 * @property {string} key
 * @property {string} name
 * @property {string} detail
 * @property {string} href
 * @property {string} icon
 * @property {Kind} kind
 * @property {boolean} flows  it reads or writes
 * @property {string} words
 *
 * @typedef {{pool: any, kind: Kind, text: string, name?: string}} Disk  a pool, as the diagram shows it
 *
 * @typedef {object} Machine  a node
 * @property {any} node  its entry in the status
 * @property {string} name
 * @property {boolean} witness
 * @property {Kind} kind
 * @property {string} state
 * @property {string} detail
 * @property {boolean} up
 * @property {boolean} warned  there is a warning about the machine itself
 * @property {number} serves  how many volumes it serves
 * @property {number} behind  how many of its replicas are not in sync
 * @property {boolean} mirrored  it has a replica of a volume that has others
 * @property {boolean} flows  hosts read or write through it
 * @property {boolean} written  its replicas are written to
 * @property {number | undefined} copied  how far its resyncs are, from 0 to 1
 * @property {Disk[]} disks
 * @property {string} words
 *
 * @typedef {object} Link  a failed link or a running resync between two nodes
 * @property {string} from
 * @property {string} to
 * @property {'resync' | 'bad'} kind
 * @property {string} text
 * @property {string} words
 *
 * @typedef {{volume: string, read: {iops: number, throughput: number}, write: {iops: number, throughput: number}}} Load
 */

/** @type {<T>(list: T[], of: (item: T) => number) => number} */
export const sum = (list, of) => list.reduce((n, item) => n + of(item), 0)

/**
 * nameOf returns a short name for the initiator of a session. That of its machine in an address group is the best one.
 * Debian ends its iSCSI names with random digits, which say less than the address.
 * @param {any} session
 */
function nameOf({ machine, initiator, remote = '' }) {
  if (machine) return machine
  const last = initiator.split(':').pop()
  return /^[0-9a-f]{8,}$/.test(last) && remote ? remote.replace(/:\d+$/, '') : last
}

/**
 * hostsOf returns the hosts that are connected, then the clients of shares, and then the added hosts that are not
 * connected.
 * @param {any} status
 * @param {any[] | undefined} sessions  undefined: they are not known
 * @param {Load[]} load
 * @returns {Host[]}
 */
export function hostsOf(status, sessions, load) {
  const busy = new Set(load.map(l => l.volume)), byTarget = new Map(), mapped = new Map(), connected = new Map()
  for (const v of status.volumes) {
    if (v.lun) byTarget.set(v.lun.target, v.name)
    for (const m of v.maps ?? []) (mapped.get(m.host) ?? mapped.set(m.host, []).get(m.host)).push(v.name)
  }
  for (const s of sessions ?? []) {
    const key = s.host || s.machine || s.initiator
    if (!connected.has(key)) connected.set(key, { name: s.host || nameOf(s), volumes: new Set(mapped.get(s.host)), nodes: new Set() })
    connected.get(key).nodes.add(s.node)
    if (byTarget.has(s.target)) connected.get(key).volumes.add(byTarget.get(s.target))
  }
  const host = { href: '#/hosts', icon: 'hosts' }, shares = status.volumes.filter((/** @type {any} */ v) => v.share)
  /** @type {Host[]} */
  const all = [...connected].map(([key, { name, volumes, nodes }]) => ({ ...host, key, name, kind: 'good', detail: count(volumes.size, 'volume'),
    flows: [...volumes].some(v => busy.has(v)), words: `The host ${key} uses ${count(volumes.size, 'volume')} through ${and([...nodes].sort())}.` }))
  all.sort((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }))
  if (shares.length) {
    all.push({ key: ' shares', name: 'NFS clients', href: '#/shares', icon: 'shares', kind: 'good', detail: count(shares.length, 'share'),
      flows: shares.some((/** @type {any} */ v) => busy.has(v.name)), words: `The cluster has ${count(shares.length, 'share')} for NFS clients.` })
  }
  for (const name of sessions ? [...mapped.keys()].filter(name => !connected.has(name)).sort() : []) {
    all.push({ ...host, key: name, name, kind: 'idle', detail: 'not connected', flows: false, words: `The host ${name} is not connected.` })
  }
  return all
}

/**
 * diskOf returns the state of a pool. failing says that its disk reports a fault although it still works.
 * @param {any} node
 * @param {any} pool
 * @param {boolean} failing
 * @returns {Disk}
 */
function diskOf(node, pool, failing) {
  if (node.state !== 'alive' || pool.state === 'unknown') return { pool, kind: 'idle', text: 'not known' }
  if (isInactive(pool)) return { pool, kind: 'bad', text: 'not active' }
  if (pool.state !== 'ok') return { pool, kind: 'bad', text: pool.state === 'absent' ? 'missing' : 'failed' }
  if (pool.free < pool.size / 50) return { pool, kind: 'bad', text: pool.free ? `only ${bytes(pool.free)} free` : 'full' }
  if (failing) return { pool, kind: 'busy', text: 'disk is failing' }
  if (pool.draining) return { pool, kind: 'busy', text: 'evacuating' }
  return { pool, kind: 'good', text: `${bytes(pool.size - pool.free)} of ${bytes(pool.size)}` }
}

/**
 * stateOf returns the colour class and the label for the state of a node.
 * @param {any} n
 * @returns {[Kind, string]}
 */
function stateOf(n) {
  if (n.maintenance) return ['busy', 'maintenance']
  if (n.state === 'suspect') return ['busy', 'not responding']
  if (n.state !== 'alive') return ['bad', n.state === 'dead' ? 'offline' : n.state]
  if (n.fault) return ['bad', 'faulty']
  return n.draining ? ['busy', 'evacuating'] : ['good', n.leader ? 'leader' : 'online']
}

/** @type {(status: any) => any[]} */
const alertsOf = status => status.alerts ?? []

/** @param {any} status */
export const resyncsPaused = status => alertsOf(status).some(a => a.kind === 'resync-held' && a.arguments?.paused)

/** @param {any} r  a replica */
const isCopying = r => r.state === 'resync' || r.state === 'running'

/**
 * machinesOf returns the nodes by their names, the witnesses last.
 * @param {any} status
 * @param {any[]} disks  as in GET /v1/disks
 * @param {Load[]} load
 * @returns {Machine[]}
 */
export function machinesOf(status, disks, load) {
  /** @type {any[]} */
  const volumes = status.volumes
  /** @type {any[]} */
  const nodes = status.nodes
  const busy = new Map(load.map(l => [l.volume, l]))
  return nodes.map(node => {
    const { name } = node, [kind, state] = stateOf(node), up = node.state === 'alive', witness = node.role === 'witness'
    const served = volumes.filter(v => up && v.served && (v.served_by || status.leader) === name)
    const held = volumes.flatMap(v => v.replicas.filter((/** @type {any} */ r) => r.node === name).map((/** @type {any} */ r) => ({ v, r })))
    const behind = held.filter(({ r }) => r.state !== 'in sync').length, runs = held.map(({ r }) => r).filter(r => up && isCopying(r))
    const total = sum(runs, r => r.resync_total), copied = !runs.length ? undefined : total ? sum(runs, r => r.resync_done) / total : 0
    const detail = witness ? 'witness' : !up ? `${count(held.length, 'replica')} unreachable` : behind ? `${count(behind, 'replica')} not in sync`
      : served.length ? `serves ${count(served.length, 'volume')}` : held.length ? `${count(held.length, 'replica')} in sync` : 'no replicas'
    /** @type {Disk[]} */
    const pools = (node.pools ?? []).map((/** @type {any} */ p) => ({ name: poolTitle(p).replace(/^pool /, ''),
      ...diskOf(node, p, disks.some(d => d.node === name && d.pools?.includes(p.path) && d.health !== 'ok' && d.health !== 'unknown')) }))
    const warned = alertsOf(status).some(a => a.level !== 'info' && a.subject?.type === 'node' && a.subject.name === name)
    return { node, name, witness, warned, kind, state, detail, up, serves: served.length, copied, disks: pools, flows: served.some(v => busy.has(v.name)),
      behind, mirrored: held.some(({ v }) => v.replicas.length > 1), written: up && held.some(({ v, r }) => r.state === 'in sync' && busy.get(v.name)?.write.iops),
      words: [`Node ${name}: ${state}, ${detail}.`, ...pools.map(d => `Pool ${d.pool.path}: ${d.text}.`)].join(' ') }
  }).sort((a, b) => Number(a.witness) - Number(b.witness) || a.name.localeCompare(b.name, undefined, { numeric: true }))
}

/**
 * linksOf returns the links that have failed, and then the running resyncs. Each direction is named once.
 * @param {any} status
 * @returns {Link[]}
 */
export function linksOf(status) {
  /** @type {Link[]} */
  const all = [], resyncs = new Map()
  for (const { from, to, from_address: a, to_address: b, separated, bypassed, to_witness: toWitness, only_udp: onlyUDP } of status.down_links ?? []) {
    const [text, then] = bypassed ? ['down, bypassed', ' Their traffic goes through a third node.']
      : onlyUDP ? ['drops UDP', ''] : toWitness ? ['down', ''] : separated ? ['down', ' No third node is near enough to carry their data.'] : ['a link is down', '']
    all.push({ from, to, kind: 'bad', text, words: `The link between ${from} (${a}) and ${to} (${b}) passes ${onlyUDP ? 'no UDP' : 'nothing'}.${then}` })
  }
  for (const { from, to } of status.narrow_links ?? []) {
    all.push({ from, to, kind: 'bad', text: 'drops packets', words: `The link from ${from} to ${to} drops large packets.` })
  }
  for (const v of resyncsPaused(status) ? [] : status.volumes) {
    for (const r of v.replicas.filter(isCopying)) {
      // The node that serves a volume copies it. If its own replica is behind, it reads from another one.
      const server = v.served_by || status.leader
      const from = server !== r.node ? server : v.replicas.find((/** @type {any} */ o) => o.state === 'in sync')?.node, key = `${from} ${r.node}`
      if (from) resyncs.set(key, { from, to: r.node, replicas: [...resyncs.get(key)?.replicas ?? [], r] })
    }
  }
  for (const { from, to, replicas } of resyncs.values()) {
    const left = sum(replicas, (/** @type {any} */ r) => r.resync_total - r.resync_done)
    const seconds = Math.max(...replicas.map((/** @type {any} */ r) => r.resync_eta_seconds))
    all.push({ from, to, kind: 'resync', text: seconds >= 1 ? `resyncing, ${span(seconds)} left` : 'resyncing',
      words: `A resync copies ${count(replicas.length, 'volume')} from ${from} to ${to}; ${bytes(left)} are left.` })
  }
  return all.filter((l, i) => i === all.findIndex(o => o.from === l.from && o.to === l.to && o.text === l.text))
}

/**
 * differAtEnd tells whether some of the names share more of their beginning than any share of their end. A name that
 * does not fit is then cut at its beginning, so that "pve-hamburg-01" and "pve-hamburg-02" do not look alike.
 * @param {string[]} names
 */
export function differAtEnd(names) {
  const mostShared = (/** @type {string[][]} */ all) => Math.max(0, ...all.flatMap((a, i) =>
    all.slice(0, i).map(b => a.findIndex((letter, k) => letter !== b[k]))))
  return mostShared(names.map(n => [...n])) > mostShared(names.map(n => [...n].reverse()))
}
