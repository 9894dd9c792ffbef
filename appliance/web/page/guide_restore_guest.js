// @ts-check
// The guide that restores all disks of a Proxmox guest from the backups of one point in time.
import { h } from './dom.js'
import { change, path } from './api.js'
import { ago, and, bytes, count, shell, time } from './format.js'
import { badge, table } from './parts.js'
import { form } from './form.js'
import { manualSteps, pickStep } from './guide.js'
import { saveChoicesWhenDone } from './guide_links.js'
import { repositoriesOf } from './backup_jobs.js'
import { taskStep } from './task_progress.js'
import { consistencyBadge } from './guest_freeze.js'
import { backupFaultBadge, withBackupList, fetchBackups } from './backup_list.js'
import { sum } from './volume_columns.js'
import { called, isGuest, ownerHref } from './volume_owners.js'
import { diskFor, guestsIn } from './guest_disk_groups.js'
import { restoreModeQuestion } from './restore_mode.js'
import { incompleteField, recordRestore, restoreNotes } from './guide_restore.js'

/** @import { Guide, Status, Step, Values } from './guide.js' */
/** @import { Backup } from './backup_jobs.js' */
/** @import { BackedUpGuest } from './guest_disk_groups.js' */

/**
 * disksOf returns the disks that a guest has in this cluster now.
 * @type {(s: Status, scope: string, id: string) => Status['volumes']}
 */
const disksOf = (s, scope, id) => s.volumes.filter(({ belongs_to: o, scratch }) => !scratch && isGuest(o) && o?.id === id && (o.scope ?? '') === scope)

/** @type {(s: Status, g: BackedUpGuest) => string} */
const nameOf = (s, g) => called(disksOf(s, g.scope, g.id).find(v => v.belongs_to?.name)?.belongs_to ?? { system: 'proxmox', id: g.id })

/** @type {Guide} */
export const restoreGuest = {
  title: 'Restore a guest', icon: 'guest', says: 'Bring all disks of a Proxmox guest back as they were at one point in time. Nothing is overwritten.',
  plan(s, { guest, scope = '', repository, at, as = '', task }) {
    const list = repositoriesOf(s).length ? fetchBackups({}) : {}, all = guestsIn(list?.backups ?? [])
    const g = all.find(x => x.id === guest && x.scope === scope), backups = g?.instants.find(([b]) => b.repository === repository && b.time === at)
    const from = (/** @type {Step} */ step) => ({ ...step, body: () => withBackupList(list, () => step.body?.()) })
    const tasks = task?.split(',') ?? [undefined], [made] = disksOf(s, scope, as)
    return {
      title: g && `Restore ${nameOf(s, g)}`,
      steps: [
        from(pickStep('Choose the guest', g ? nameOf(s, g) : !!task, () => all.map(x => ({ choices: { guest: x.id, scope: x.scope },
          title: nameOf(s, x) + (all.some(y => y.scope !== x.scope) ? ` in ${x.scope}` : ''), detail: count(x.instants.length, 'backup'),
          state: !disksOf(s, x.scope, x.id).length && badge('quiet', 'not in this cluster') })), 'No guest has a backup.')),
        from(pickStep('Choose the backup', backups ? `${backups[0].name}, of ${time(at)}` : !!task, () => (g?.instants ?? []).map(of => ({
          choices: { repository: of[0].repository, at: of[0].time }, title: `${time(of[0].time)} in ${of[0].repository}: ${count(of.length, 'disk')}`,
          state: [consistencyBadge(of[0]), of.map(backupFaultBadge)], detail: `${of[0].name}, ${ago(of[0].time)}` })), 'It has no backup.')),
        { title: 'Choose the number of the new guest', done: task && as, body: () => g && backups && (restoreModeQuestion(s, backups[0]) || guestNumberForm(s, g, backups, as)),
          says: backups && `Its disks have ${bytes(sum(backups, b => b.size))}.` },
        ...tasks.map((id, i) => taskStep(tasks.length > 1 ? `Copy disk ${i + 1} of ${tasks.length}` : 'Copy the data', '', id))],
      end: [`The disks of guest ${as} are restored. The rest is done in Proxmox:`,
        manualSteps([['Bring its configuration back, on the host that is to run it:', `pmsapp-guests restore ${shell(guest ?? as)} --as ${shell(as)} --keep-disks`
          + (backups ? ` --from ${shell(backups[0].repository)} --run ${shell(backups[0].name)}` : '')]]),
        h('p', {}, 'If the run has no configuration of the guest:'),
        manualSteps([`Create the guest ${as} without a disk.`, ['Let Proxmox find the disks. For a container the command is "pct rescan".', `qm rescan --vmid ${shell(as)}`],
          'Attach the unused disks, and choose the one to start from. If the old guest runs, keep the new one off its network.']),
        restoreNotes(tasks),
        made && h('p', {}, h('a', { href: ownerHref(made) }, `Show guest ${as}`))],
    }
  },
}

/**
 * guestNumberForm asks for the number of the guest, and begins the restores. None begins unless the leader would accept
 * all. After "Start again", `before` is the number of the last attempt, whose completely restored disks are kept.
 * @type {(s: Status, g: BackedUpGuest, backups: Backup[], before: string) => any}
 */
function guestNumberForm(s, g, backups, before) {
  const present = disksOf(s, g.scope, g.id), lacks = present.filter(v => !backups.some(b => b.volume === v.name)).map(v => v.name)
  const left = (/** @type {string} */ id) => backups.filter(b => id !== before || !s.volumes.some(v => v.name === diskFor(b.volume, id) && !v.restoring))
  /** @type {(b: Backup, f: Values, more?: object) => Promise<any>} */
  const call = (b, f, more) => change('POST', path('backups', b.volume_id, b.id, 'restore'),
    { repository: b.repository, as: f.id === g.id ? undefined : diskFor(b.volume, f.id), incomplete: f.incomplete, ...more })
  /** tasks has the restores that this form has begun, so that it can be sent again after an error. */
  const tasks = new Map()
  const run = async (/** @type {Values} */ f) => {
    const rest = left(f.id).filter(b => !tasks.has(b.id + f.id))
    for (const b of rest) await call(b, f, { dry_run: true })
    for (const b of rest) tasks.set(b.id + f.id, recordRestore(await call(b, f)))
    return left(f.id).map(b => tasks.get(b.id + f.id))
  }
  const check = (/** @type {string} */ id) => !/^[1-9]\d{2,8}$/.test(id) ? 'Type a number from 100 on.'
    : id !== before && disksOf(s, g.scope, id).length || !left(id).length ? `Guest ${id} has disks here. Type another number.` : ''
  return [table('Disks in the backup', ['Disk', 'Size', ''], backups.map(b => ({ key: b.id, cells: [b.volume, bytes(b.size), backupFaultBadge(b)] })), ''),
    lacks.length > 0 && h('p', { class: 'note busy' }, `This backup does not have ${and(lacks)}.`),
    h('div', { 'data-key': 'number' }, form({
      key: `restore-guest-${backups[0].id}`, button: 'Restore', run, done: saveChoicesWhenDone((ids, f) => ({ as: f.id, task: ids.join() })),
      fields: [{ name: 'id', label: 'Number', value: before || (present.length ? '' : g.id), check, hint: 'A number that no guest has in Proxmox. The disks are named after it.' }, incompleteField],
      cli: (/** @type {Values} */ f) => backups.map(b => `pmsapp backup restore ${shell(b.volume)} ${shell(b.name)} --from ${shell(b.repository)}` +
        `${f.id === g.id ? '' : ` --as ${shell(diskFor(b.volume, f.id || 'NUMBER'))}`}${f.incomplete ? ' --incomplete' : ''}`).join(' && '),
    }))]
}
