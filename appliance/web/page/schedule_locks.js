// @ts-check
// The option of a schedule that locks its snapshots.
import { inDays } from './format.js'

/**
 * @typedef {{lock_days?: number}} Schedule
 * @typedef {{to: string[], lock_days?: string}} Values
 */

/**
 * lockFields returns the field of a schedule's form for the days of its locks, and the note that explains their price.
 * They must follow the field `to`, because a schedule that makes backups locks nothing.
 * @param {Schedule} [x] the schedule that is changed
 */
export const lockFields = x => [
  { name: 'lock_days', label: 'Lock for (days)', read: inDays, value: x?.lock_days ? String(x.lock_days) : '', optional: true,
    when: (/** @type {Values} */ f) => f.to.length === 0, check: (/** @type {string} */ s) => /^\d*$/.test(s) ? '' : 'Type a number.',
    hint: 'Protects from ransomware in guests, but not from a stolen admin password or root on a node\'s host.' },
  { name: 'aboutLocks', type: 'note', when: (/** @type {Values} */ f) => f.to.length === 0 && Number(f.lock_days) > 0,
    label: 'A full pool does not delete locked snapshots. If they fill it, the writes of all its guests fail until you add space, roll back, or the locks end.' }]

/**
 * lockChange returns the part of a request that changes the days of the locks. It is empty if they stay as they are.
 * @param {Values} f
 * @param {Schedule} [x]
 * @returns {{lock_days?: number}}
 */
export function lockChange(f, x) {
  const days = f.to.length === 0 && Number(f.lock_days) || 0
  return days === (x?.lock_days ?? 0) ? {} : { lock_days: days }
}

/**
 * lockFlag is lockChange for the command line.
 * @param {Values} f
 * @param {Schedule} [x]
 */
export const lockFlag = (f, x) => Object.values(lockChange(f, x)).map(days => ` --lock-days ${days}`).join('')
