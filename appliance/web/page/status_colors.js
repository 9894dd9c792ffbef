// @ts-check
// The colours of states that several views show. An unknown state is never green, and planned work is never red.
import { known } from './store.js'

/** @typedef {import('../api_types.js').Problem} Problem */

/** @typedef {import('../api_types.js').AlertSummary} AlertSummary */

/**
 * withWarnings returns the arguments of badge for a thing in some state. If its most serious warning is worse than that
 * state, they name the warning instead.
 * @type {(state: [string, string], alerts?: AlertSummary[]) => [string, string]}
 */
export function withWarnings(state, [worst] = []) {
  const label = worst?.kind.replaceAll('-', ' ')
  if (worst?.level === 'critical' && state[0] !== 'bad') return ['bad', label]
  if (worst?.level === 'warning' && state[0] === 'good') return ['busy', label]

  return state
}

/**
 * firstProblem returns the problem that the headline shows, if there is one.
 * @type {(status: any) => Problem | undefined}
 */
export const firstProblem = s => s.safety?.effect ? s.problems?.[0] : undefined

/**
 * toneOf returns the class and the icon for a status. An outdated status is never green, and planned work is never red.
 * @type {(status: any) => [string, string]}
 */
export function toneOf(s) {
  const p = firstProblem(s), level = p?.level ?? s.safety?.level
  if (level === 'critical' || level === 'bad') return ['bad', 'cross']
  if (known.trouble) return ['warn', 'warning']
  return level === 'good' ? ['good', 'check'] : ['warn', p?.mending || level === 'info' ? 'repairs' : 'warning']
}

/**
 * absence returns the arguments of badge for a node that does not answer, and for what is on that node.
 * @type {(node: any) => [string, string] | undefined}
 */
export const absence = n => !n || n.state === 'alive' ? undefined : n.maintenance ? ['busy', 'maintenance'] : ['bad', 'offline']

/**
 * isInactive tells whether the disks of a pool are there, and only its device is not activated.
 * @type {(pool: {findings?: {kind: string}[]}) => boolean}
 */
export const isInactive = pool => !!pool.findings?.some(f => f.kind === 'inactive')

/**
 * hasFailed tells whether a pool's node has reported a fault. A pool whose node answers late may well work.
 * @type {(pool: {state: string, findings?: {kind: string}[]}) => boolean}
 */
export const hasFailed = pool => pool.state !== 'ok' && pool.state !== 'unknown' && !isInactive(pool)

/**
 * poolFault returns the arguments of badge for a pool that is not known to work.
 * @type {(node: any, pool: any) => [string, string] | undefined}
 */
export const poolFault = (n, p) => absence(n) ?? (p.state === 'ok' ? undefined : hasFailed(p) ? ['bad', p.state] : isInactive(p) ? ['bad', 'not active'] : ['quiet', 'not known'])

/**
 * repositoryFault returns the arguments of badge for a repository whose backups cannot be relied on at present.
 * @type {(status: any, repository: any) => [string, string] | undefined}
 */
export function repositoryFault(s, r) {
  /** @type {any[]} */
  const alerts = s.alerts ?? []
  const isWarned = alerts.some(a => a.level !== 'info' && (a.subject?.type === 'repository' ? a.subject.name : a.arguments?.repository) === r.name)
  if (r.trouble || isWarned) return ['bad', 'needs attention']
  return absence(s.nodes.find((/** @type {any} */ n) => n.name === r.node)) && ['busy', `${r.node} is offline`]
}
