// Tests functions of the page without a browser. The working directory has the page's files.
import assert from 'node:assert/strict'
import { readFileSync, readdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

// As much of a browser as these functions need: an element is its text.
globalThis.Node = class {
  constructor() { this.textContent = '' }
  append(child) { this.textContent += child instanceof Node ? child.textContent : child }
  setAttribute() {}
}
globalThis.document = { hidden: true, addEventListener() {}, createElement: () => new Node() }
globalThis.location = { host: '192.0.2.1:7443', hash: '#/nodes' }

const load = file => import(pathToFileURL(file))
const { says } = await load('events.js')
const { known } = await load('store.js')
const { capital, pages } = await load('parts.js')
const { h } = await load('dom.js')

// The end of a warning does not read like its beginning.
assert.equal(says({ kind: 'warning', text: 'pool /p is almost full' }), 'pool /p is almost full')
assert.equal(says({ kind: 'warning-over', text: 'pool /p is almost full' }), 'warning cleared: pool /p is almost full')
assert.equal(says({ kind: 'warning-over', text: 'b is offline', arguments: { summary: 'b is back' } }), 'resolved: b is back')
assert.equal(says({ kind: 'disk-error', text: 'pool /p', arguments: { summary: 'disk sdb' } }), 'disk sdb')

// A name keeps its case at the beginning of a sentence.
known.answers.set('/v1/trash', [{ name: 'mail' }])
assert.deepEqual(['vm1 is in use', 'mail is in use', 'pve.example is offline', 'there is no leader'].map(capital),
  ['vm1 is in use.', 'mail is in use.', 'pve.example is offline.', 'There is no leader.'])
known.answers.clear()

// Links to other nodes lead to nodes that are up. If this node reaches none, it may be the one without a network.
const node = (name, n, state) => ({ name, api: `192.0.2.${n}:7443`, state })
for (const [b, c, want] of [
  ['alive', 'alive', 'The same page on other nodes: b, c.'],
  ['dead', 'alive', 'The same page on other nodes: c.'],
  ['dead', 'dead', 'This node does not reach the others. If they are online, use their web interfaces: b, c.'],
]) {
  known.nodes = [node('a', 1, 'alive'), node('b', 2, b), node('c', 3, c)]
  assert.equal(h('p', {}, pages()).textContent, want)
}

// Every storage of Proxmox gets a token that the cluster makes, with a prefix that the plugin accepts.
const { cloneName, storageName, tokenFor } = await load('proxmox_names.js')
for (const { storage, taken, prefix } of JSON.parse(readFileSync(process.argv[2], 'utf8'))) {
  const tokens = taken.map((p, i) => ({ name: `other${i}`, prefix: p })), token = tokenFor(storage, tokens)
  assert.equal(storageName(storage), '')
  assert.equal(token.prefix, prefix)
  assert.match(token.name, /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i)
  assert.deepEqual(tokenFor(storage, [...tokens, token]), token) // The cluster refuses the name a second time.
}
assert.match(tokenFor('a.b', [{ name: 'a-b', prefix: 'a_b-' }]).name, /^a-b-[0-9a-f]{8}$/)
for (const name of ['a', '1a', 'a-', 'a b']) assert.notEqual(storageName(name), '')

// The clone of a guest's disk gets a name that Proxmox shows.
const disk = { name: 'pms-vm-101-disk-0', belongs_to: { system: 'proxmox', scope: 'pms-', id: '101' } }
assert.equal(cloneName(disk, [disk, { name: 'pms-vm-101-disk-9' }]), 'pms-vm-101-disk-10')
assert.equal(cloneName({ belongs_to: { system: 'proxmox', scope: 's2-pms-vm-1-', id: '5' } }, []), 's2-pms-vm-1-vm-5-disk-9')
assert.equal(cloneName({ name: 'datastore1' }, []), '')

// The axes of charts end at round values, and a latency of any size has a place on its axis.
const { linear, logarithmic, timeTicks } = await load('chart_axes.js')
assert.deepEqual(linear([], 10).ticks, [0, 5, 10])
assert.deepEqual(linear([3, 1730], 10).ticks, [0, 500, 1000, 1500, 2000])
assert.deepEqual(linear([900 * 2 ** 20], 2 ** 20, true).ticks.map(n => n / 2 ** 20), [0, 256, 512, 768, 1024])
for (const s of [1e-6, 0.002, 30]) assert.ok(logarithmic([s]).share(s) >= 0 && logarithmic([s]).share(s) <= 1)
for (const [range, hours] of [['hour', 1], ['day', 24], ['week', 168], ['year', 8760]]) {
  const from = Date.UTC(2026, 2, 28, 23, 17), n = timeTicks(range, from, from + hours * 3_600_000).length
  assert.ok(n >= 6 && n <= 7, `${n} ticks in a ${range}`)
}

// In the picture of any cluster, at any width, no box covers another one or leaves the picture, and each wire has a way.
const { layout, mostHosts } = await load('diagram_layout.js')
for (const width of [260, 330, 560, 740, 1300]) {
  for (let storage = 1; storage <= 8; storage++) {
    for (const witnesses of [0, 1, 2, 3]) {
      const nodes = Array.from({ length: storage + witnesses }, (_, i) => ({ witness: i >= storage, disks: Array(i < storage ? i : 0) }))
      const at = layout(width, mostHosts(width), nodes, 4), boxes = [...at.hosts, at.hub, ...at.nodes], what = `${width} ${storage}+${witnesses}`
      for (const a of boxes) {
        assert.ok(a.w >= 80 && a.x > -1 && a.x + a.w < width + 1 && a.y + a.h <= at.height, what)
        assert.ok(boxes.every(b => a === b || a.x + a.w <= b.x || b.x + b.w <= a.x || a.y + a.h <= b.y || b.y + b.h <= a.y), what)
      }
      const wires = nodes.flatMap((_, i) => [at.feed(i), at.uplink(0), ...i ? [at.between(0, i, 1), at.between(i, 0, 4)] : []])
      for (const w of wires) assert.doesNotMatch(`${w.d} ${w.x} ${w.y}`, /NaN|undefined/, what)
    }
  }
}

// The picture names each thing that has failed, and claims nothing about what it cannot know.
const { hostsOf, linksOf, machinesOf } = await load('diagram_topology.js')
const pools = [['ok', 500], ['ok', 1], ['the disk failed', -1], ['ok', 500]].map(([state, free], i) => ({ path: `/p${i}`, size: 1000, free, state }))
const cluster = { leader: 'a', nodes: [{ name: 'b', state: 'dead', pools }, { name: 'a', state: 'alive', leader: true, pools }],
  down_links: [{ from: 'a', to: 'b' }], volumes: [{ name: 'v', served: true, maps: [{ host: 'esx1' }],
    replicas: [{ node: 'a', state: 'resync', resync_done: 1, resync_total: 4, resync_eta_seconds: -1 }, { node: 'b', state: 'in sync' }] }] }
assert.deepEqual(machinesOf(cluster, [{ node: 'a', pools: ['/p3'], health: 'failing' }], []).map(n => [n.kind, n.copied, n.disks.map(d => d.kind).join()]),
  [['good', 0.25, 'good,bad,bad,busy'], ['bad', undefined, 'idle,idle,idle,idle']])
assert.deepEqual(linksOf({ volumes: [], down_links: [{ from: 'a', to: 'b', separated: true, bypassed: true }, { from: 'a', to: 'c', separated: true }] }).map(l => l.text),
  ['down, bypassed', 'down'])
assert.deepEqual(linksOf(cluster).map(l => [l.kind, l.from, l.to]), [['bad', 'a', 'b'], ['resync', 'b', 'a']])
const alarmed = { ...cluster, alerts: [{ kind: 'resync-held', level: 'info', arguments: { paused: true } }, { level: 'critical', subject: { type: 'node', name: 'a' } }] }
assert.deepEqual(linksOf(alarmed).map(l => l.kind), ['bad'])
assert.deepEqual(machinesOf(alarmed, [], []).map(n => n.warned), [true, false])
assert.deepEqual(hostsOf(cluster, undefined, []), [])
assert.deepEqual(hostsOf(cluster, [{ initiator: 'iqn.1993-08.org.debian:01:3fa85f6417b2', remote: '192.0.2.7:4000', node: 'a' }], [])
  .map(x => [x.name, x.kind]), [['192.0.2.7', 'good'], ['esx1', 'idle']])
assert.deepEqual(hostsOf(cluster, ['3fa85f6417b2', 'guest100'].map(end => ({ initiator: `iqn.1993-08.org.debian:01:${end}`, remote: '192.0.2.7:4000', machine: 'pve1', node: 'a' })), [])
  .map(x => x.name), ['pve1', 'esx1'])

// A pool has the headline's name, and no title has the path of a device.
const { poolOf } = await load('pool_titles.js')
const titled = { nodes: [{ name: 'a', pools: [{ path: '/dev/disk/by-id/ata-1', title: 'disk sdb' }, { path: '/srv/old' }] }] }
assert.deepEqual(['/dev/disk/by-id/ata-1', '/dev/disk/by-id/ata-2', '/srv/old'].map(path => poolOf(titled, 'a', path)),
  ['disk sdb of a', 'disk ata-2 of a', 'pool /srv/old of a'])

// Nothing unknown is green, and nothing planned is red.
const { poolFault, repositoryFault } = await load('status_colors.js')
assert.deepEqual([[{ state: 'alive' }, 'ok'], [{ state: 'alive' }, 'unknown'], [{ state: 'alive' }, 'absent'], [{ state: 'dead' }, 'ok'],
  [{ state: 'dead', maintenance: true }, 'unknown']].map(([n, state]) => poolFault(n, { state })?.[0]), [undefined, 'quiet', 'bad', 'bad', 'busy'])
assert.deepEqual([undefined, 'a', 'b'].map(at => repositoryFault(cluster, { name: 'usb', node: at })), [undefined, undefined, ['busy', 'b is offline']])

// The page offers each role exactly the calls that the nodes would allow.
const { roleFor } = await load('roles.js')
const calls = readFileSync(process.argv[3], 'utf8').split('\n').map(line => line.split(/ +/)).filter(([method]) => /^(GET|POST|DELETE)$/.test(method))
assert.ok(calls.length > 50)
for (const [method, path, , readOnly, operator] of calls) {
  // The own calls of a standby site and of a connector are for no user.
  if (/^\/v1\/(standby\/(changes|claim|points|report)|connectors.*report)$/.test(path)) continue
  assert.equal(roleFor(`${method} ${path}?x=1`), readOnly === 'yes' ? 'read-only' : operator === 'yes' ? 'operator' : 'admin', `${method} ${path}`)
}

// A call that was made for the first view is made again only if it has failed, or if the user has left that view.
const { expect, leave, want } = await load('store.js')
const asked = []
globalThis.fetch = async path => {
  asked.push(path)
  return Response.json('new')
}
let arrive
const paths = ['/there', '/coming', '/failed', '/left']
const early = [Promise.resolve('early'), new Promise(done => { arrive = done }), Promise.resolve(null), Promise.resolve('early')]
paths.forEach((path, i) => expect(path, early[i]))
await early[0]
assert.deepEqual(paths.slice(0, 3).map(path => want(path)), ['early', null, null])
leave()
assert.equal(want('/left'), null)
arrive('early')
while (!paths.every(path => known.answers.has(path))) await new Promise(setImmediate)
assert.deepEqual(paths.map(path => known.answers.get(path)), ['early', 'early', 'new', 'new'])
assert.deepEqual(asked.sort(), ['/failed', '/left'])

// No size is silently read a thousand times too small.
const { parseSize, sizeAsRead } = await load('format.js')
const { size: sizeRule } = await load('rules.js')
for (const typed of ['2,000 GB', '2.000 GB', '1,000M', '1.024 MiB', '1.000.000 KB']) {
  assert.ok(Number.isNaN(parseSize(typed)), typed)
  assert.match(sizeRule(typed), /ambiguous/)
  assert.equal(sizeAsRead(typed), '')
}
for (const [typed, read] of [['2000 GB', '2.0 TiB'], ['1,5T', '1.5 TiB'], ['0.125T', '128 GiB'], ['2.25g', '2.3 GiB']]) {
  assert.equal(sizeRule(typed), '')
  assert.equal(sizeAsRead(typed), `That is ${read}.`)
}

// The diagram cuts names where they are alike.
const { differAtEnd } = await load('diagram_topology.js')
assert.ok(differAtEnd(['pve-hamburg-01', 'pve-hamburg-02', 'witness']))
assert.ok(!differAtEnd(['alpha-storage', 'bravo-storage']) && !differAtEnd(['pve-hamburg-01']) && !differAtEnd([]))

// Numbers are written in one way, whatever the browser's language is. Only dates follow it.
for (const file of readdirSync('.').filter(f => f.endsWith('.js'))) {
  assert.doesNotMatch(readFileSync(file, 'utf8'), /(?<!new Date\([^()]*\))\.toLocaleString\(|NumberFormat\((?!'en-US')/, `${file}: use digits of format.js`)
}

// The menu has the name of the cluster, if there is one.
const { productAndCluster } = await load('parts.js')
for (const [name, want] of [['Hamburg', 'pmsAppHamburg'], [undefined, 'pmsApp']]) {
  known.answers.set('/v1/status', { cluster_name: name })
  assert.equal(productAndCluster().textContent, want)
}

// While a node is offline or has not reported its pools, the capacity is shown for each of the others.
const { capacity } = await load('overview_cards.js')
document.createElementNS = () => new Node()
const withPools = (name, state, ...pools) => ({ name, state, pools: pools.map(p => ({ node: name, size: 2 ** 34, ...p })) })
const usable = { state: 'ok', free: 2 ** 31 }
for (const third of [withPools('c', 'dead', usable), withPools('c', 'alive', { state: 'unknown', size: -1 })]) {
  const nodes = [withPools('a', 'alive', usable, usable), withPools('b', 'alive', usable), third]
  const shown = capacity({ leader: 'a', answered_by: 'a', classes: [], nodes }).textContent
  assert.match(shown, /a4(\.0)?\sGiB freeb2(\.0)?\sGiB free3 of 4 pools can be used now/)
}
assert.match(capacity({ nodes: [withPools('a', 'dead', usable)] }).textContent, /Not known/)
