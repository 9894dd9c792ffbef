// @ts-check
// The ways to free space in a pool, for its guide.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { ago, bytes, bytesIf, shell } from './format.js'
import { press, table } from './parts.js'
import { asks } from './form.js'
import { confirmPurge, usedBytes } from './trash.js'
import { meter } from './widgets.js'
import { manualSteps } from './guide.js'
import { opens } from './guide_links.js'
import { ownerKnows, systemOf, volumeHref } from './volume_owners.js'
import { changePoolBounds } from './pool_bounds.js'
import { volumesOn } from './pool_titles.js'
import { mayDeleteForGood } from './roles.js'

/** @import { Choices, Pool, Status, Volume } from './guide.js' */

/** maxListed is how many volumes or snapshots are offered of each kind. */
const maxListed = 5

/** @type {<T>(all: T[], size: (x: T) => number | undefined) => T[]} */
const largest = (all, size) => all.toSorted((a, b) => (size(b) ?? 0) - (size(a) ?? 0)).slice(0, maxListed)

/** @type {(s: Status, chosen: Choices) => any} */
export function spaceOptions(s, { node, pool }) {
  const p = s.nodes.find(n => n.name === node)?.pools.find(x => x.path === pool)
  if (!p) return ''

  const held = volumesOn(s, p.node, p.path)
  const way = (/** @type {string} */ title, /** @type {any} */ content) => content && h('div', { 'data-key': title }, h('h3', {}, title), content)
  return [p.size > 0 && h('div', { class: 'advance' }, meter('Used space', 1 - p.free / p.size, p.free < p.size / 10 ? 'bad' : ''), `${bytes(p.free)} free of ${bytes(p.size)}`),
    way('Purge deleted volumes', trashTable(p)),
    way('Delete snapshots', snapshotTable(held)),
    way('Add space', h('p', { class: 'row' }, !!p.bounds?.size && changePoolBounds(p.node, p), opens('Add a disk…', 'add-disk', { node: p.node }),
      opens('Replace by a larger disk…', 'replace-disk', { node: p.node, pool: p.path }))),
    way('Move a volume to another pool', held.length > 0 && table('The largest volumes', ['Volume', 'Used', 'Snapshots', ''], largest(held, v => v.used).map(v => ({ key: v.id,
      cells: [h('a', { href: volumeHref(v) }, v.name), bytesIf(v.used), v.snapshots ? bytes(v.snapshots) : '', opens('Move…', 'move-replica', { volume: v.name, from: p.node })] })), '')),
    way('Other ways', manualSteps([['Delete files in shares, or let Linux guests discard unused blocks. That frees only what no snapshot holds:', 'fstrim -a'],
      'If the pool is a directory, delete the other files in its file system.',
      `Make the device or the file system of the pool larger. The pool grows by itself${p.bounds?.size ? `, but not beyond its size of ${bytes(p.bounds.size)}` : ''}.`]))]
}

/** @param {Pool} p */
function trashTable(p) {
  const all = want('/v1/trash')
  const here = (Array.isArray(all) ? all : []).filter(t => !t.purged && t.replicas?.some((/** @type {any} */ r) => r.node === p.node && r.pool === p.path))
  return here.length > 0 && table('Volumes in the trash', ['Volume', 'Deleted', 'Frees', ''], largest(here, usedBytes).map(t => ({ key: t.id,
    cells: [t.name, ago(t.deleted), bytesIf(usedBytes(t)), mayDeleteForGood() ? press('Purge…', () => confirmPurge(t), true) : ''] })), '')
}

/** @param {Volume[]} held */
function snapshotTable(held) {
  const all = largest(held, v => v.snapshots).flatMap(v => [want(path('volumes', v.name, 'snapshots')) ?? []].flat()
    .map(x => ({ ...x, owner: !x.refused && ownerKnows(v, x) && v.belongs_to })))
    .filter(x => !x.refused && !x.held && !(new Date(x.locked_until) > new Date()))
  return all.length > 0 && table('The largest snapshots', ['Snapshot', 'Volume', 'Created', 'Used', ''], largest(all, x => x.used).map(x => ({ key: x.id,
    cells: [x.name, x.volume, ago(x.time), bytesIf(x.used), x.owner ? h('span', { class: 'hint' }, `Delete it in ${systemOf(x.owner)}`) : asks({
      text: 'Delete', key: `room-${x.id}`, title: `Delete the snapshot ${x.name} of ${x.volume}`,
      says: 'It cannot be restored afterwards. What an older snapshot needs of its data stays in the pool.',
      change: { method: 'DELETE', path: path('volumes', x.volume, 'snapshots', x.id) }, cli: `pmsapp snapshot delete ${shell(x.volume)} ${shell(x.name)}` })] })), '')
}
