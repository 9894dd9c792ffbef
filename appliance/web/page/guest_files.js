// @ts-check
// The commands that get single files out of the snapshots and backups of a Proxmox guest.
import { h } from './dom.js'
import { groupBy, newerFirst, shell } from './format.js'
import { line, press, table, timeAgo } from './parts.js'
import { notice } from './form.js'
import { card } from './widgets.js'
import { backupFaultBadge, fetchBackups, withBackupList } from './backup_list.js'
import { consistencyBadge } from './guest_freeze.js'

/** @import { Backup } from './backup_jobs.js' */

/**
 * filesButton shows the commands for one snapshot or backup. `options` select it, and are quoted for a shell.
 * @type {(id: string, title: string, options: string) => any}
 */
const filesButton = (id, title, options) => press('Get files…', () => {
  const command = `pmsapp-guests files ${shell(id)} ${options}`
  notice(`Get files from ${title}`, [
    'Type this on a Proxmox host to list a directory of the guest. In Windows, / is the drive C:.', line(`${command} list /`),
    'This copies a file or a directory to the host. The guest is not disturbed, and nothing is overwritten.', line(`${command} get /PATH --to /root`),
    'The host needs libguestfs:', line('apt install --no-install-recommends guestfish libguestfs-xfs')])
})

/** @type {(id: string, name: string) => any} */
export const snapshotFilesButton = (id, name) => filesButton(id, `the snapshot ${name}`, `--snapshot ${shell(name)}`)

/**
 * guestBackups is the section with the backups of a guest. It has one row for each run and repository.
 * @type {(id: string, disks: {id: string}[]) => any}
 */
export function guestBackups(id, disks) {
  const answers = disks.map(v => fetchBackups({ volume: v.id })), missing = answers.findIndex(a => !a || a.refused)
  const joined = missing >= 0 ? answers[missing] : { ...answers[0], backups: answers.flatMap(a => a.backups ?? []) }
  return card('Backups', { icon: 'backups', key: 'backups' }, withBackupList(joined, all => {
    const runs = groupBy(all.toSorted(newerFirst), b => `${b.repository} ${b.name}`)
    return table('Backups of the guest', ['Backup', 'Time', 'Repository', 'Disks', ''], [...runs].map(([key, of]) => {
      const [{ name, time, repository }] = of
      return { key, cells: [[name, ' ', consistencyBadge(of[0]), of.map(backupFaultBadge).find(Boolean) ?? ''], timeAgo(time), repository,
        disks.length > 1 ? `${of.length} of ${disks.length}` : '',
        h('div', { class: 'row actions' }, filesButton(id, `the backup ${name}`, `--from ${shell(repository)} --run ${shell(name)}`))] }
    }), 'There is no backup yet.')
  }))
}
