// @ts-check
// Shows the leader's plan for taking a node, a pool or a replica out of service. The page has no rule of its own about
// what is safe.
import { h } from './dom.js'
import { get, path } from './api.js'
import { forget, want } from './store.js'
import { shell } from './format.js'
import { notice } from './form.js'
import { note, shortList } from './guide.js'

/** @import { EvacuationPlan } from '../api_types.js' */
/** @import { Values } from './guide.js' */

/**
 * @typedef {Partial<EvacuationPlan> & {refused?: any}} Plan  is empty until the leader has answered
 * @typedef {{pool?: string, volume?: string}} Scope  is empty for the whole node
 */

/** @type {(node: string, scope: Scope) => string} */
const planPath = (node, scope) => `${path('nodes', node, 'evacuation')}?${new URLSearchParams(scope)}`

/**
 * planOf returns the plan for a view, which follows the cluster.
 * @type {(node: string, scope?: Scope) => Plan}
 */
export const planOf = (node, scope = {}) => want(planPath(node, scope)) ?? {}

/**
 * forgetPlan ends the requests of planOf, because the node or the pool is gone.
 * @type {(node: string, scope?: Scope) => void}
 */
export const forgetPlan = (node, scope = {}) => forget(planPath(node, scope))

/**
 * fetchPlan returns the plan for a dialog.
 * @type {(node: string, scope: Scope) => Promise<Plan>}
 */
export const fetchPlan = (node, scope) => get(planPath(node, scope)).catch(refused => ({ refused }))

/**
 * lastCopiesNote says what only the place has, or that this is not known.
 * @param {Plan} plan
 */
export function lastCopiesNote(plan) {
  if (plan.refused) return note('busy', 'The leader has not said what only this place has. Keep its disks.')

  return plan.warning ? note(plan.last_copies?.some(c => !c.reachable) ? 'bad' : 'busy', plan.warning) : ''
}

/**
 * planBlock is the part of a dialog that shows the sentences which `pick` takes from the plan.
 * @type {(plan: Plan, pick: (plan: Plan) => (string | undefined)[]) => any}
 */
export const planBlock = (plan, pick) => h('div', {}, lastCopiesNote(plan), sentences(...pick(plan)) && h('p', {}, sentences(...pick(plan))))

/** @param {(string | undefined)[]} all */
export const sentences = (...all) => all.filter(Boolean).join(' ')

/**
 * consentTo has what a form needs to accept the loss in a plan. A form in a view must be inside `keyed`, so that a
 * tick never counts for another loss than the one that was shown.
 * @param {Plan} plan
 */
export function consentTo(plan) {
  const ids = (plan.accept_loss ?? []).join(',')
  const lost = (plan.last_copies ?? []).filter(c => plan.accept_loss?.includes(c.id)).map(c => c.text)

  return {
    ids,
    keyed: (/** @type {any} */ form) => h('div', { 'data-key': `consent ${ids}` }, form),
    fields: ids ? [{ name: 'accept_loss', type: 'check', label: `Give up ${shortList(lost)}`,
      check: (/** @type {boolean} */ isTicked) => isTicked ? '' : 'Bring that data back, or accept its loss.' }] : [],
    body: ids ? { accept_loss: ids } : {},
    query: ids ? `?${new URLSearchParams({ accept_loss: ids })}` : '',
    flag: (/** @type {Values} */ f) => f.accept_loss ? ` --accept-loss ${shell(ids)}` : '',
    tell: () => plan.after_loss && notice('Keep the disk', plan.after_loss),
  }
}

/** adminTokenChoice is the part of a form that removes a node. The leader refuses at its field if it is needed. */
export const adminTokenChoice = {
  field: { name: 'keep_admin_token', type: 'check', optional: true, label: 'Keep the admin token valid, even if this node has it' },
  flag: (/** @type {Values} */ f) => f.keep_admin_token ? ' --keep-admin-token' : '',
  /** @type {(query: string, f: Values) => string} */
  query: (query, f) => f.keep_admin_token ? `${query}${query ? '&' : '?'}keep_admin_token=true` : query,
}
