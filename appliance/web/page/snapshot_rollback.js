// @ts-check
// The question before a volume is rolled back to a snapshot, with or without keeping its current state.
import { h } from './dom.js'
import { Refused, change, get, path } from './api.js'
import { and, bytes, shell } from './format.js'
import { sure, typed } from './form.js'
import { whose } from './owner_guard.js'
import { connected } from './sessions.js'

/**
 * @typedef {import('./volume_columns.js').Volume} Volume
 * @typedef {import('./snapshot_list.js').Snapshot} Snapshot
 * @typedef {{dry_run?: boolean, discard_current?: boolean, may_delete?: string[]}} Request
 * @typedef {{bytes?: number, before?: string, no_room?: string, may_discard?: boolean, newer?: {discarded?: string[], kept?: string[]}}} Plan
 */

/**
 * previewed has, by the id of a rollback's target, the newer snapshots whose deletion the user was shown last.
 * @type {Map<string, string[]>}
 */
const previewed = new Map()

/**
 * discardRequest is the request for a rollback that deletes only the snapshots that discardEffects has named.
 * @param {Snapshot} s
 * @returns {Request}
 */
export const discardRequest = s => ({ discard_current: true, may_delete: previewed.get(s.id) ?? [] })

/**
 * requestRollback calls for a rollback.
 * @param {Snapshot} s
 * @param {Request} body
 * @returns {Promise<Plan>}
 */
export const requestRollback = (s, body) => change('POST', path('volumes', s.volume, 'snapshots', s.id, 'restore'), body)

/**
 * changedSince says how much data has changed since a snapshot.
 * @param {Volume} v
 * @param {Snapshot} s
 */
async function changedSince(v, s) {
  try {
    const diff = await get(path('volumes', v.name, 'snapshots', s.name, 'diff'))
    const sum = diff.ranges.reduce((/** @type {number} */ n, /** @type {{length: number}} */ r) => n + r.length, 0)
    return `${bytes(sum)}${diff.next ? ' or more' : ''} changed since then. `
  } catch {
    return '' // the question does not need this number, and the restore itself reports what is wrong
  }
}

/**
 * discardEffects names what a rollback gives up if it discards the current state. It fails if that would not fit.
 * @param {Snapshot} s
 */
export async function discardEffects(s) {
  const plan = await requestRollback(s, { dry_run: true, discard_current: true })
  if (plan.no_room) throw new Refused(409, { message: plan.no_room })

  const { discarded, kept } = plan.newer ?? {}
  previewed.set(s.id, discarded ?? [])

  const effects = [`All that was written to ${s.volume} since ${s.name} is lost for good.`]
  if (discarded) effects.push(`These newer snapshots are deleted: ${and(discarded)}.`)
  if (kept) effects.push(`These stay, because they are locked or have clones: ${and(kept)}.`)
  return effects
}

/**
 * confirmVolumeRollback asks before a volume is rolled back to a snapshot. If a pool has no space to keep the current
 * state, it says so, and offers to discard that state.
 * @param {Volume} v
 * @param {Snapshot} s
 * @param {(answer: Plan, values: object) => void} [done]  is called when the rollback has begun
 */
export async function confirmVolumeRollback(v, s, done) {
  const [changed, plan] = await Promise.all([changedSince(v, s),
    requestRollback(s, { dry_run: true }).catch(() => /** @type {Plan} */ ({}))])

  const discard = { name: 'discard', type: 'check', label: 'Discard the current state and the newer snapshots',
    hint: 'The snapshot is checked first. Keep this page open until the rollback has begun.' }
  const saves = plan.may_discard
    ? h('div', { class: 'note busy' }, `${changed}A pool has too little space to save the current state as another snapshot. Free some space first, or discard that state.`)
    : `${changed}The current state of the volume is saved as another snapshot first.`

  sure(`Roll back ${v.name} to ${s.name}`, [...whose(v), saves,
    ['No host may use the volume meanwhile. On each, first unmount the disk, run "multipath -f NAME" if it uses multipath, and log out. ',
      connected(v)]], {
    key: `back-${s.id}`, button: 'Roll back', fields: [...plan.may_discard ? [discard] : [], typed(v.name)], done,
    effects: (/** @type {{discard?: boolean}} */ f) => f.discard ? discardEffects(s) : [],
    run: (/** @type {{discard?: boolean}} */ f) => requestRollback(s, f.discard ? discardRequest(s) : {}),
    cli: (/** @type {{discard?: boolean}} */ f) => `pmsapp snapshot rollback ${shell(v.name)} ${shell(s.name)}${f.discard ? ' --discard-current' : ''}`,
  })
}

/**
 * confirmShareRollback asks before a whole share is rolled back to a snapshot, which always discards its current state.
 * @param {Volume} v
 * @param {Snapshot} s
 * @param {(answer: Plan, values: object) => void} [done]  is called when the rollback has begun
 */
export function confirmShareRollback(v, s, done) {
  sure(`Roll back ${v.name} to ${s.name}`, [...whose(v),
    'This works in a full pool, because it discards the current files. "Restore files…" keeps them as another snapshot instead.',
    'Unmount the share on all clients first, and remove its access rules. Keep this page open until the rollback has begun.'], {
    key: `back-${s.id}`, button: 'Roll back', fields: [typed(v.name)], done,
    effects: () => discardEffects(s),
    run: () => requestRollback(s, discardRequest(s)),
    cli: () => `pmsapp snapshot rollback ${shell(v.name)} ${shell(s.name)} --discard-current`,
  })
}
