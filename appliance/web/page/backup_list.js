// @ts-check
// The lists of backups.
import { h } from './dom.js'
import { path } from './api.js'
import { anew, known, redraw, want } from './store.js'
import { bytes, groupBy, newerFirst, shell, time } from './format.js'
import { badge, capital, linkButton, press, table, timeAgo, whenLoaded } from './parts.js'
import { may, mayDeleteForGood } from './roles.js'
import { sure, typed } from './form.js'
import { nothing } from './widgets.js'
import { note } from './guide.js'
import { opens } from './guide_links.js'
import { consistencyBadge } from './guest_freeze.js'
import { jobTable, repositoriesOf } from './backup_jobs.js'
import { rowActions } from './menu.js'

/** @import { Backup, Job } from './backup_jobs.js' */

/** cacheMillis is how long a list of backups is cached. Fetching one costs requests at the storage provider. */
const cacheMillis = 300_000
let lastJobs = ''
/** deleted has the backups that the user has deleted. A repository lists them until the deletion job has run. */
const deleted = new Set()

/**
 * fetchBackups returns the backups of a volume or of a repository, as want does. The list is requested again when a job
 * has begun or ended.
 * @param {{volume?: string, repository?: string}} of
 */
export function fetchBackups(of) {
  const b = known.answers.get('/v1/status')?.backups
  const now = JSON.stringify([b?.jobs?.map((/** @type {Job} */ j) => j.id), b?.repositories?.map((/** @type {any} */ r) => r.last_run)])
  if (now !== lastJobs) anew('/v1/backups?')
  lastJobs = now
  return want(`/v1/backups?${new URLSearchParams(Object.entries(of).filter(([, value]) => value))}`, cacheMillis)
}

/**
 * withBackupList shows a list of backups, and names the repositories that are missing from it.
 * @type {(answer: any, show: (all: Backup[]) => any) => any}
 */
export const withBackupList = (answer, show) => whenLoaded(answer, list => [
  (list.silent ?? []).map((/** @type {{name: string, error: string, away?: boolean}} */ r) => r.away ? h('p', { class: 'hint' }, `${r.name} is unplugged, so its backups are not listed.`)
    : note('bad', `The backups in ${r.name} are not known. `, capital(r.error))),
  show((list.backups ?? []).filter((/** @type {Backup} */ b) => !deleted.has(b.repository + b.id)))])

/**
 * byVolume returns the backups of each volume. The volumes and their backups keep the order of the list.
 * @param {Backup[]} all
 */
export const byVolume = all => [...groupBy(all, b => b.heir_id ?? b.volume_id).values()]

/** @param {Backup} b */
const backupFilesHref = b => `#/shares/${[b.volume, 'backup', b.repository, b.id].map(encodeURIComponent).join('/')}`

/** @param {Backup} b */
export const backupFaultBadge = b => b.newer_release ? badge('busy', 'needs a newer pmsApp') : b.failed_check ? badge('bad', 'failed a check') : b.unreadable ? badge('bad', `${bytes(b.unreadable)} unreadable`) : ''

/**
 * backupTable shows the backups of one volume, the newest first.
 * @param {Backup[]} all
 */
export const backupTable = all => table('Backups', ['Backup', 'Time', 'Repository', 'Kept', 'Changed', 'Sent', ''], all.toSorted(newerFirst).map(b => ({
  key: b.repository + b.id, cells: [[b.name, ' ', consistencyBadge(b), backupFaultBadge(b)], timeAgo(b.time), b.repository, b.schedule ? `by ${b.schedule}` : 'until it is deleted', bytes(b.read_bytes), bytes(b.sent_bytes),
    rowActions(b.name, b.share && may('GET /v1/backups/{volume}/{backup}/files') && linkButton('Browse files', backupFilesHref(b)),
      opens('Restore…', 'restore', { volume: b.volume_id, repository: b.repository, backup: b.id }), mayDeleteForGood() && press('Delete…', () => confirmDelete(b, all.length), true))],
})), 'There is no backup yet.')

/** @type {(b: Backup, all: number) => void} */
const confirmDelete = (b, all) => sure(`Delete the backup ${b.name} of ${b.volume}`, [`It has the data of ${time(b.time)}, and cannot be restored afterwards. Its space becomes free after three to six weeks.`,
  ...all === 1 ? [`This is the only backup of ${b.volume} in this list.`] : []], {
  key: `delete-backup-${b.id}`, button: 'Delete backup', fields: [typed(b.volume)], done: () => {
    deleted.add(b.repository + b.id)
    redraw()
  },
  send: () => ({ method: 'DELETE', path: `${path('backups', b.volume_id, b.id)}?${new URLSearchParams({ repository: b.repository })}` }),
  cli: () => `pmsapp backup delete ${shell(b.volume)} ${shell(b.name)} --from ${shell(b.repository)}`,
})

/**
 * backupsOf is the section with the backups of a volume or a share.
 * @param {{id: string, name: string}} v
 */
export function backupsOf(v) {
  const s = known.answers.get('/v1/status')
  if (!s || !repositoriesOf(s).length) return noRepository()
  const running = (s.backups.jobs ?? []).filter((/** @type {Job} */ j) => j.volumes?.includes(v.name))
  return h('section', { 'data-key': 'backups' }, s.backups.unprotected?.includes(v.name) && note('busy', 'No schedule backs it up.'),
    running.length > 0 && jobTable(running), withBackupList(fetchBackups({ volume: v.id }), backupTable))
}

export const noRepository = () => h('section', {}, nothing('backups',
  'A repository keeps backups outside the cluster: in an S3 bucket, on an SFTP server, or on a USB disk.', opens('Add a repository…', 'add-repository', {}, true)))
