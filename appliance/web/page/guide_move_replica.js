// @ts-check
// The guide that moves a replica of a volume to another node, or to another pool of its node.
import { h } from './dom.js'
import { path } from './api.js'
import { bytes, shell } from './format.js'
import { badge } from './parts.js'
import { form } from './form.js'
import { nameOf, volumeHref } from './volume_owners.js'
import { overSubscription } from './room.js'
import { note, pickStep } from './guide.js'
import { saveChoicesWhenDone, opens } from './guide_links.js'
import { asTitle, poolOf } from './pool_titles.js'
import { lastCopiesNote, planOf, sentences } from './evacuation_plan.js'
import { taskProgress, tasksWhere } from './task_progress.js'

/** @import { Guide, Replica, Status, Values, Volume } from './guide.js' */

/** @type {Guide} */
export const moveReplica = {
  title: 'Move a volume', icon: 'volumes', says: 'Move a replica to another node or disk.',
  plan(s, { volume, from, to, pool }) {
    const v = s.volumes.find(x => x.name === volume), old = v?.replicas.find(r => r.node === from)
    const arrived = v?.replicas.find(r => r.node === to && r.pool === pool)
    const isDone = !!arrived && (from === to || !old), isMoving = !!to && (!!arrived || !!old?.move)
    return {
      title: v && `Move ${nameOf(v)}`,
      steps: [
        pickStep('Choose the volume', v && nameOf(v), () => s.volumes.map(x => ({ choices: { volume: x.name }, title: nameOf(x),
          detail: `${bytes(x.size)} on ${x.replicas.map(r => r.node).join(', ')}` })), 'There are no volumes.'),
        pickStep('Choose the replica', (old || isMoving) && `The one on ${from}`, () => (v?.replicas ?? []).map(r => ({ choices: { from: r.node }, title: r.node,
          detail: r.pool, state: badge(r.state === 'in sync' ? 'good' : 'busy', r.leaves || r.state) })), 'The volume has no replica.'),
        { title: 'Choose the destination', done: isMoving && asTitle(poolOf(s, to, pool)), body: () => v && old && destinationForm(s, v, old),
          says: v && old && !isMoving && describeCopy(v, old) },
        { title: 'Copy the data', done: isDone, body: () => taskProgress(tasksWhere(t => t.kind === 'move' && t.volume === volume && t.node === to)[0]),
          says: 'The old replica is removed when the new one is in sync. The move continues if you close this page.' }],
      end: [`The replica is in ${poolOf(s, to, pool)}.`, v && h('p', {}, h('a', { href: volumeHref(v) }, `Show ${v.name}`))],
    }
  },
}

/** @type {(v: Volume, old: Replica) => any} */
function describeCopy(v, old) {
  const plan = planOf(old.node, { volume: v.id })
  const amount = v.used === undefined ? 'The data is' : `About ${bytes(v.used + (v.snapshots ?? 0))} are`
  return [lastCopiesNote(plan), sentences(`${amount} copied.`, plan.access)]
}

/** @type {(s: Status, node: string) => string} */
function roomSuffix(s, node) {
  const room = s.nodes.find(n => n.name === node)?.room

  return room ? `, room ${room}` : ''
}

/** @type {(s: Status, v: Volume, old: Replica) => any} */
function destinationForm(s, v, old) {
  const places = s.nodes.filter(n => n.state === 'alive' && !n.draining && (n.name === old.node || !v.replicas.some(r => r.node === n.name)))
    .flatMap(n => n.pools.filter(p => p.state === 'ok' && !p.draining && (n.name !== old.node || p.path !== old.pool) && (!v.class || p.class === v.class)))
  if (!places.length) {
    return [note('busy', `No other pool${v.class ? ` of the class ${v.class}` : ''} can take it. A node has only one replica of a volume.`),
      h('p', { class: 'row' }, opens('Add a disk…', 'add-disk', { node: old.node }), opens('Add a node…', 'add-node'))]
  }
  const overLimit = overSubscription(), place = (/** @type {Values} */ f) => JSON.parse(f.place || '["NODE","PATH"]')
  return form({
    key: `move-${v.id}-${old.node}`, button: 'Move replica', more: overLimit.more,
    fields: [{ name: 'place', label: 'Destination', type: 'radios', options: places.map(p => [JSON.stringify([p.node, p.path]), `${p.path} on ${p.node}`,
      `${bytes(p.free)} free of ${bytes(p.size)}${p.class ? `, class ${p.class}` : ''}${roomSuffix(s, p.node)}`]) }, overLimit.field],
    send: (/** @type {Values} */ f) => ({ path: path('volumes', v.name, 'replicas'), body: { instead: old.node, node: place(f)[0], pool: place(f)[1], ...overLimit.body(f) } }),
    cli: (/** @type {Values} */ f) => `pmsapp volume replica move ${shell(v.name)} --from ${shell(old.node)} --to ${shell(place(f)[0])} --pool ${shell(place(f)[1])}${overLimit.flag(f)}`,
    done: saveChoicesWhenDone((_, f) => ({ to: place(f)[0], pool: place(f)[1] })),
  })
}
