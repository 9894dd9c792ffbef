// @ts-check
// The replicas of a volume or a share, and the dialogs that add and remove them.
import { h } from './dom.js'
import { change, path } from './api.js'
import { shell, span } from './format.js'
import { badge, bar, hintLine, nodeLink, poolLink, press, table } from './parts.js'
import { asks, form, sure } from './form.js'
import { dialogButton } from './dialog.js'
import { rowActions } from './menu.js'
import { card } from './widgets.js'
import { bulkAction } from './bulk_action.js'
import { consentTo, fetchPlan, lastCopiesNote } from './evacuation_plan.js'
import { opens } from './guide_links.js'
import { absence } from './status_colors.js'
import { isAvailable } from './volume_columns.js'
import { nameOf } from './volume_owners.js'

/** @import { NewReplica, PoolMove, Replica, Status, Volume } from '../api_types.js' */
/** @import { Values } from './guide.js' */

const maxReplicas = 3

/**
 * stayingCount counts a replica that is moving once, although it is in the list twice.
 * @param {Volume} v
 */
const stayingCount = v => v.replicas.filter(r => !r.leaves).length

/** @param {Status} s */
const nodesWithPools = s => s.nodes.filter(n => n.role === 'storage' && n.pools.length).map(n => n.name)

/** @type {(v: Volume, s: Status) => string[]} */
const spareNodes = (v, s) => nodesWithPools(s).filter(name => !v.replicas.some(r => r.node === name))

/** @type {(v: Volume, s: Status) => any} */
export const replicas = (v, s) => card('Replicas', { icon: 'nodes' },
  table('Replicas', ['Node and pool', 'Class', 'State', ''], v.replicas.map(r => replicaRow(v, r, s)), 'There is no replica.'))

/** @type {(v: Volume, r: Replica, s: Status) => object} */
function replicaRow(v, r, s) {
  const node = s.nodes.find(n => n.name === r.node)
  const pool = node?.pools.find(p => p.path === r.pool)
  const tone = absence(node)?.[0] ?? (r.state === 'in sync' ? 'good' : ['resync', 'queued', 'running'].includes(r.state) ? 'busy' : 'bad')
  const details = r.state === 'resync' ? [bar(`Resync to ${r.node}`, r.resync_done, r.resync_total), `, ${span(r.resync_eta_seconds)} left`]
    : r.error ?? (r.move && moveProgress(r.move))

  return { key: r.node + r.pool, cells: [
    [nodeLink(r.node), hintLine(pool ? poolLink(node, pool) : r.pool)], r.class,
    [badge(tone, r.leaves || r.state), details && hintLine(details)],
    rowActions(`the replica on ${r.node}`, r.state === 'failed' && retryButton(v, r), r.move?.reason === 'asked' && cancelMoveButton(v, r),
      !r.leaves && [!r.move && opens('Move…', 'move-replica', { volume: v.name, from: r.node }), stayingCount(v) > 2 && removeButton(v, r)])] }
}

/** @param {PoolMove} move */
const moveProgress = ({ to, state, why, done, total }) => state === 'running' ? [`Moves to ${to} `, bar(`Move to ${to}`, done, total)]
  : `${state === 'failed' ? 'Cannot move' : 'Waits to move'} to ${to}: ${why}`

/** @type {(v: Volume, r: Replica) => any} */
const cancelMoveButton = (v, r) => asks({ text: 'Cancel the move', key: `replica-stay-${v.id}-${r.node}`, danger: false,
  title: `Leave the replica on ${r.node} where it is`, says: 'What was copied to the other pool is deleted.',
  change: { path: path('volumes', v.name, 'replicas'), body: /** @satisfies {NewReplica} */ ({ instead: r.node, pool: r.pool }) },
  cli: `pmsapp volume replica move ${shell(v.name)} --from ${shell(r.node)} --cancel` })

/** @type {(v: Volume, r: Replica) => any} */
const removeButton = (v, r) => press('Remove…', async () => {
  const plan = await fetchPlan(r.node, { volume: v.id }), consent = consentTo(plan)

  sure(`Remove the replica on ${r.node}`, [`${v.name} then has two replicas.`, lastCopiesNote(plan) && h('div', {}, lastCopiesNote(plan))].filter(Boolean), {
    key: `replica-remove-${v.id}-${r.node}`, button: 'Remove', fields: consent.fields, done: consent.tell,
    send: () => ({ method: 'DELETE', path: path('volumes', v.name, 'replicas', r.node) + consent.query }),
    cli: (/** @type {Values} */ f) => `pmsapp volume replica remove ${shell(v.name)} --node ${shell(r.node)}${consent.flag(f)}` })
}, false, 'DELETE /v1/volumes/{name}/replicas/{node}')

/** @type {(v: Volume, r: Replica) => any} */
const retryButton = (v, r) => asks({ text: 'Retry', key: `resync-${v.id}`, title: `Retry the resync of ${v.name} to ${r.node}`, danger: false,
  says: 'The cluster also retries it by itself, with longer and longer pauses.',
  change: { path: path('volumes', v.name, 'resync'), body: { node: r.node } }, cli: `pmsapp volume resync ${shell(v.name)} --node ${shell(r.node)}` })

/** @type {(v: Volume, s: Status) => any} */
export function singleReplicaNote(v, s) {
  if (v.replicas.length !== 1 || (v.replicas_wanted ?? 0) > 1) return ''

  const [{ node }] = v.replicas
  const isOnline = s.nodes.some(n => n.name === node && n.state === 'alive')
  if (!isAvailable(v)) return !isOnline && h('p', { class: 'note bad' }, `Only ${node} has this volume's data, so hosts wait until ${node} is back.`)

  return h('div', { class: 'note busy row', 'data-key': 'single' },
    `Only ${node} has this volume's data. When ${node} is down, hosts wait; when its disk fails, the data is lost. `,
    spareNodes(v, s).length ? addReplicaButton(v, s) : 'A second replica needs another node with a pool.')
}

/** @param {Status} s */
const usesRooms = s => s.nodes.some(n => n.room)

/**
 * nodeOptions offers the nodes for a further replica. With rooms, the first option leaves the choice to the cluster.
 * @type {(v: Volume, s: Status) => string[][]}
 */
function nodeOptions(v, s) {
  const spare = s.nodes.filter(n => spareNodes(v, s).includes(n.name))
  const named = spare.map(n => [n.name, n.room ? `${n.name}, room ${n.room}` : n.name])

  return usesRooms(s) ? [['', 'automatic: in another room if possible'], ...named] : named
}

/** @type {(v: Volume, s: Status) => any} */
export const addReplicaButton = (v, s) => spareNodes(v, s).length > 0 && v.replicas.length < maxReplicas &&
  dialogButton(`Add a replica to ${nameOf(v)}`, () => form({
    key: `replica-${v.id}`, button: 'Add replica',
    fields: [{ name: 'node', label: 'Node', type: 'select', optional: usesRooms(s), options: nodeOptions(v, s) }],
    send: (/** @type {NewReplica} */ f) => ({ path: path('volumes', v.name, 'replicas'), body: f.node ? f : { replicas: stayingCount(v) + 1 } }),
    cli: (/** @type {NewReplica} */ f) => `pmsapp volume replica add ${shell(v.name)}${f.node ? ` --node ${shell(f.node)}` : ''}`,
  }), { text: 'Add a replica' })

/**
 * raiseReplicasButton gives the volumes and shares with the fewest replicas one more. It is empty if none can have more.
 * @param {Status} s
 */
export function raiseReplicasButton(s) {
  const to = Math.max(2, 1 + Math.min(...s.volumes.map(stayingCount)))
  if (to > Math.min(maxReplicas, nodesWithPools(s).length)) return ''

  const command = (/** @type {Values} */ f) => `pmsapp volume replica raise --to ${to}${f.over ? ' --over-subscribe' : ''}`
  const steps = () => s.volumes.filter(v => stayingCount(v) < to).map((v, i) => ({
    name: nameOf(v), cli: i ? undefined : command,
    run: (/** @type {Values} */ f) => change('POST', path('volumes', v.id, 'replicas'), /** @satisfies {NewReplica} */ ({ replicas: to, over_subscribe: f.over })) }))

  // One volume follows the other, so that each is placed by the space that the former ones have left.
  return press('Raise replicas…', () => bulkAction(`Give all volumes and shares ${to} replicas`,
    ['The new replicas are filled in the background. Guests need not be stopped.'], steps(),
    { key: 'raise-replicas', button: 'Add replicas', danger: false, atOnce: 1,
      fields: [{ name: 'over', label: 'Provision more than the pools have (over-subscription)', type: 'check' }] }))
}
