// @ts-check
// Whether volumes can be copied and used while their replicas move.
import { shortList } from './guide.js'
import { hasFailed } from './status_colors.js'
import { isActive } from './volume_owners.js'

/** @import { Pool, Replica, Status, Volume } from './guide.js' */

/**
 * volumesOn returns the volumes that have a replica on a node, or in one of its pools.
 * @type {(s: Status, node?: string, pool?: string) => Status['volumes']}
 */
export const volumesOn = (s, node, pool) => s.volumes.filter(v => v.replicas.some(r => r.node === node && (!pool || r.pool === pool)))

/**
 * volumesAtRisk returns the volumes there that are not served, or have no in-sync replica that is known to be readable.
 * @type {(s: Status, node?: string, pool?: string) => Status['volumes']}
 */
export const volumesAtRisk = (s, node, pool) => volumesOn(s, node, pool).filter(v => !isServing(v) || !v.replicas.some(r => isReadable(s, r)))

/**
 * describeAccess says whether some volumes can be copied, and used during the copy. No other text may promise that
 * hosts can use a volume (TestAccessIsPromisedInOnePlace in internal/lint).
 * @type {(s: Status, volumes: Volume[]) => string}
 */
export function describeAccess(s, volumes) {
  if (!volumes.length) return ''

  const lost = volumes.filter(v => !v.replicas.some(r => mayBeReadable(s, r))).map(v => v.name)
  if (lost.length) return `But no in-sync replica of ${shortList(lost)} is available, so that data cannot be copied now.`

  const uncertain = volumes.filter(v => !v.replicas.some(r => isReadable(s, r))).map(v => v.name)
  if (uncertain.length) return `No node reports an in-sync replica of ${shortList(uncertain)}. It is not known now whether that data can be read.`

  if (s.answered_by !== s.leader) return 'No leader has answered, so it is not known whether hosts can use the volumes.'

  const stopped = volumes.filter(v => !isUsable(v)).map(v => v.name)
  if (stopped.length) return `Hosts cannot use ${shortList(stopped)} now.`

  return 'Hosts can use the volumes meanwhile.'
}

/** @type {(v: Volume) => boolean} */
const isServing = v => v.served && !v.holding

/** @type {(v: Volume) => boolean} */
const isUsable = v => isServing(v) && isActive(v) && !v.restoring && !v.importing

/** @type {(s: Status, r: Replica) => boolean} */
const isReadable = (s, r) => r.state === 'in sync' && onlinePools(s, r).some(p => p.state === 'ok')

/** @type {(s: Status, r: Replica) => boolean} */
function mayBeReadable(s, r) {
  const pools = onlinePools(s, r)

  // If a replica is unreachable although its pool works, the replica is stale.
  if (r.state === 'unreachable') return pools.some(p => p.state === 'unknown')

  return ['in sync', 'not known'].includes(r.state) && pools.some(p => !hasFailed(p))
}

/**
 * onlinePools returns the pools at the path of a replica, or none if its node is offline.
 * @type {(s: Status, r: Replica) => Pool[]}
 */
function onlinePools(s, r) {
  const node = s.nodes.find(n => n.name === r.node && n.state === 'alive')
  return node?.pools.filter(p => p.path === r.pool) ?? []
}
