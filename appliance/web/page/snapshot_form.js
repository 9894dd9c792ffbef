// @ts-check
// The form for new snapshots.
import { shell } from './format.js'
import { isGuest, madeHere } from './volume_owners.js'

/** @import { Values } from './guide.js' */

export const periods = [['1', '1 day'], ['7', '7 days'], ['30', '30 days']]

export const lockHint = 'A locked snapshot cannot be deleted, and a lock cannot be lifted.'

export const lockWarning = 'A lock cannot be made shorter. The snapshot takes its space until then, even if a pool runs full.'

/**
 * lockEnd returns the time at which a lock of so many days ends.
 * @type {(from: number, days: string) => string}
 */
export const lockEnd = (from, days) => new Date(from + Number(days) * 86_400_000).toISOString().replace(/\.\d+/, '')

/**
 * snapshotting describes the form that makes snapshots of some volumes, all of one point in time.
 * @param {import('./volume_columns.js').Volume[]} all
 */
export function snapshotting(all) {
  const labels = all.some(v => isGuest(v.belongs_to)) ? madeHere : undefined
  const opened = Date.now()
  const until = (/** @type {Values} */ f) => f.lock === '0' ? undefined : lockEnd(opened, f.lock)

  return {
    key: `snapshot-new-${all.length > 1 ? 'many' : all[0].id}`, button: 'Create snapshot', fields: [
      { name: 'name', label: 'Name', optional: true, hint: 'Such as before-upgrade. Without a name the snapshot is named after the time.',
        check: (/** @type {string} */ s) => /^[\w.:-]{0,128}$/.test(s) ? '' : 'Only letters (A to Z), digits and _ - . : are allowed, at most 128.' },
      { name: 'expire', label: 'Keep', type: 'select', value: '0', options: [['0', 'Until it is deleted'], ...periods] },
      { name: 'lock', sentAs: 'locked_until', label: 'Lock', type: 'select', value: '0', options: [['0', 'No lock'], ...periods], hint: lockHint },
      { name: 'note', label: 'Note', optional: true }],
    effects: (/** @type {Values} */ f) => until(f) ? [lockWarning] : [],
    send: (/** @type {Values} */ f) => ({ path: '/v1/snapshots', body: { volumes: all.map(v => v.name), name: f.name, expire_seconds: f.expire * 86400, locked_until: until(f), note: f.note, labels } }),
    cli: (/** @type {Values} */ f) => `pmsapp snapshot create ${all.map(v => shell(v.name)).join(' ')}${f.name ? ` --name ${shell(f.name)}` : ''}${f.expire === '0' ? '' : ` --expire ${f.expire}d`}` +
      `${until(f) ? ` --lock-until ${until(f)}` : ''}${f.note ? ` --note ${shell(f.note)}` : ''}${labels ? ' --label made-by=page' : ''}`,
  }
}
