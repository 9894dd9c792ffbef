// @ts-check
// How serious the state of the cluster is. The headline and the menu both show it.
import { known } from './store.js'

/**
 * @typedef {object} Problem  a cause of trouble, with the next step
 * @property {'info' | 'warning' | 'critical'} level
 * @property {string} text
 * @property {string} todo
 * @property {boolean} [mending]
 * @property {string} [guide]
 * @property {string} [details]
 * @property {import('./guide.js').Alert} cause
 * @property {number[]} alerts  the positions of the cause and its consequences among the alerts of the status
 */

/**
 * firstProblem returns the problem that is the headline, if one is.
 * @type {(status: any) => Problem | undefined}
 */
export const firstProblem = s => s.safety?.effect ? s.problems?.[0] : undefined

/**
 * toneOf returns the class and the icon for a status. An old answer is never green, and planned work is never red.
 * @type {(status: any) => [string, string]}
 */
export function toneOf(s) {
  const p = firstProblem(s), level = p?.level ?? s.safety?.level
  if (level === 'critical' || level === 'bad') return ['bad', 'cross']
  if (known.trouble || !s.problems && s.alerts?.length) return ['warn', 'warning'] // an older leader tells no problems
  return level === 'good' ? ['good', 'check'] : ['warn', p?.mending || level === 'info' ? 'repairs' : 'warning']
}
