// @ts-check
// The option of a schedule that freezes guests, and the mark of the snapshots and backups that result from it.
import { want } from './store.js'
import { badge } from './parts.js'
import { isGuest } from './volume_owners.js'

/**
 * @typedef {{freeze?: boolean}} Schedule
 * @typedef {{to: string[], freeze?: boolean, freezeForBackups?: boolean}} Values
 */

const hasGuests = () => (want('/v1/status')?.volumes ?? []).some((/** @type {import('./volume_columns.js').Volume} */ v) => isGuest(v.belongs_to))

/**
 * freezeFields returns two check boxes for a schedule's form, of which at most one is shown, and their notes. The one for
 * a new schedule with backups is ticked. They must follow the field `to`.
 * @param {Schedule} [x] the schedule that is changed
 */
export function freezeFields(x) {
  const field = { label: 'Freeze guests', type: 'check', sentAs: 'freeze' }, isShown = () => !!x?.freeze || hasGuests()
  const isProposed = (/** @type {Values} */ f) => !x && f.to.length > 0 && hasGuests()
  return [{ ...field, name: 'freezeForBackups', value: true, when: isProposed },
    { ...field, name: 'freeze', value: !!x?.freeze, when: (/** @type {Values} */ f) => isShown() && !isProposed(f) },
    { name: 'aboutFreeze', type: 'note', when: isShown,
      label: 'Each guest of Proxmox flushes its file systems, and stops writing for about a second. Virtual machines need the QEMU guest agent. Each guest is then of a point in time of its own.' },
    { name: 'aboutWindows', type: 'note', when: (/** @type {Values} */ f) => isShown() && !!(isProposed(f) ? f.freezeForBackups : f.freeze),
      label: 'Windows takes each freeze for a full backup, which breaks the differential backups of SQL Server. In such guests, set the registry value VssOption of the agent to 5, as the manual describes.' }]
}

/**
 * freezeChange returns the part of a request that switches freezing on or off. It is empty if that stays as it is.
 * @param {Values} f
 * @param {Schedule} [x]
 * @returns {{freeze?: boolean}}
 */
export function freezeChange(f, x) {
  const freeze = !!(f.freeze || f.freezeForBackups)
  return freeze === !!x?.freeze ? {} : { freeze }
}

/**
 * freezeFlag is freezeChange for the command line.
 * @param {Values} f
 * @param {Schedule} [x]
 */
export const freezeFlag = (f, x) => Object.values(freezeChange(f, x)).map(on => on ? ' --freeze' : ' --no-freeze').join('')

/**
 * consistencyBadge marks a snapshot or a backup of a frozen guest. One without the mark is crash-consistent.
 * @param {{consistency?: string}} x
 */
export const consistencyBadge = x => x.consistency === 'file-system-consistent' ? badge('good', x.consistency) : ''
