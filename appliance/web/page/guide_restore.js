// @ts-check
// The guides that restore one volume from a backup, and everything after the cluster was lost.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { ago, bytes, count, newerFirst, shell, time } from './format.js'
import { badge, capital, hintLine, linkButton, sentence, table, whenLoaded } from './parts.js'
import { form } from './form.js'
import { note, pickStep, previewed, waitingNote, healthFingerprint } from './guide.js'
import { saveChoicesWhenDone, hrefWithChoices, opens } from './guide_links.js'
import { repositoriesOf } from './backup_jobs.js'
import { taskBar, taskStep, tasksWhere } from './task_progress.js'
import { byVolume, backupFaultBadge, withBackupList, fetchBackups } from './backup_list.js'
import { addRepositorySteps, takeOverButton } from './repository_forms.js'
import { restoreModeForm, restoreModeQuestion } from './restore_mode.js'
import { volumeHref } from './volume_owners.js'
import { ownerByName } from './guest_disk_groups.js'
import * as rules from './rules.js'

/** @import { Guide, Status, Step, Values } from './guide.js' */
/** @import { Backup, Job, SiteRestore, SiteStep } from './backup_jobs.js' */

export const incompleteField = { name: 'incomplete', type: 'check', label: 'Accept zeros in place of chunks that are corrupt in the repository' }

/** @type {Map<string, string[]>} The notes of the restores that this tab has begun, by the ids of their tasks. */
const notesOfTasks = new Map()

/**
 * recordRestore returns the id of a restore's task, and keeps the notes about the settings that the volume lacks.
 * @param {{job: Job, task: string, notes?: string[]}} answer
 */
export function recordRestore(answer) {
  notesOfTasks.set(answer.task, answer.notes ?? [])
  return answer.task
}

/**
 * restoreNotes shows the notes of these restores.
 * @param {(string | undefined)[]} tasks
 */
export const restoreNotes = tasks => notesList({ notes: tasks.flatMap(id => notesOfTasks.get(id ?? '') ?? []) })

/** @type {Guide} */
export const restoreGuide = {
  title: 'Restore from a backup', icon: 'restore', says: 'Bring a backup back as a new volume or share. Nothing is overwritten.',
  plan(s, { volume, repository, backup, task, as }) {
    const list = repositoriesOf(s).length ? fetchBackups({ volume }) : {}, made = s.volumes.find(v => v.name === as)
    /** @type {Backup[]} */
    const all = list?.backups ?? []
    const b = all.find(x => x.id === backup && x.repository === repository), name = volume && (all[0]?.volume ?? volume)
    const from = (/** @type {Step} */ step) => ({ ...step, body: () => withBackupList(list, () => step.body?.()) })
    return {
      title: name && `Restore ${name}`,
      steps: [
        from(pickStep('Choose the volume', name, () => byVolume(all).map(of => ({ choices: { volume: of[0].heir_id ?? of[0].volume_id }, title: of[0].volume,
          state: of[0].volume_gone && badge('quiet', 'not in this cluster'), detail: `${bytes(of[0].size)}, ${count(of.length, 'backup')}` })), 'There are no backups.')),
        from(pickStep('Choose the backup', b ? `${b.name}, of ${time(b.time)}` : !!task, () => all.toSorted(newerFirst).map(x => ({
          choices: { repository: x.repository, backup: x.id }, title: `${time(x.time)} in ${x.repository}`, state: backupFaultBadge(x), detail: `${x.name}, ${ago(x.time)}` })), 'It has no backup.')),
        { title: 'Name the new volume', done: task && as, body: () => b && (restoreModeQuestion(s, b) || [wholeGuestNote(b), h('div', { 'data-key': 'name' }, restoreForm(s, b))]),
          says: b && `It has ${bytes(b.size)}. Hosts can use it when all its data is there.` },
        taskStep('Copy the data', '', task)],
      end: [`${as} is restored. Export it to hosts on its page.`, restoreNotes([task]), made && h('p', {}, h('a', { href: volumeHref(made) }, `Show ${as}`))],
    }
  },
}

/**
 * wholeGuestNote leads to the guide for all disks, if a backup is of a guest's disk.
 * @param {Backup} b
 */
const wholeGuestNote = (b, o = ownerByName(b.volume)) => o && h('div', { class: 'note row' }, `This is one disk of guest ${o.id}.`,
  opens('Restore all its disks…', 'restore-guest', { guest: o.id, scope: o.scope, repository: b.repository, at: b.time }))

/** @type {(s: Status, b: Backup) => any} */
const restoreForm = (s, b) => form({
  key: `restore-backup-${b.id}`, button: 'Restore',
  fields: [{ name: 'as', label: 'Name', check: rules.volumeName, value: s.volumes.some(v => v.name === b.volume) ? `${b.volume}-restored` : b.volume }, incompleteField],
  send: (/** @type {Values} */ f) => ({ path: path('backups', b.volume_id, b.id, 'restore'),
    body: { repository: b.repository, as: f.as === b.volume ? undefined : f.as, incomplete: f.incomplete } }),
  cli: (/** @type {Values} */ f) => `pmsapp backup restore ${shell(b.volume)} ${shell(b.name)} --from ${shell(b.repository)}` +
    `${f.as === b.volume ? '' : ` --as ${shell(f.as || 'NAME')}`}${f.incomplete ? ' --incomplete' : ''}`,
  done: saveChoicesWhenDone(answer => ({ task: recordRestore(answer), as: answer.volume })),
})

/** @type {Guide} */
export const restoreAll = {
  title: 'Restore everything', icon: 'download', says: 'After a fire: bring all volumes and shares back, with their hosts, exports and schedules.',
  plan(s, chosen) {
    const all = repositoriesOf(s), r = all.find(x => x.name === chosen.repository)
    const report = r && chosen.run ? siteReport(s, r.name, chosen.run) : null
    /** @type {SiteRestore | undefined} */
    const site = report?.steps && report
    const hasEnded = !!site && !isSiteRestoreRunning(r?.name) && !site.steps.some(x => x.state === 'restoring')

    return {
      steps: [
        ...addRepositorySteps(s, chosen, { added: r, exists: true, others: all.map(x => ({ choices: { repository: x.name }, title: x.name, detail: x.address })) }),
        { title: 'Review and start the restore', done: r && chosen.run && `The run ${chosen.run}`, body: () => r && siteRestorePreview(s, r.name, chosen),
          says: 'Nothing that this cluster has is overwritten. Let all storage nodes join first, so that the volumes get all their replicas.' },
        { title: 'Copy the data', done: hasEnded && !site.failure, says: 'Each volume can be used as soon as its own data is there.', body: () => whenLoaded(report, () => site && [
          hasEnded ? note('bad', sentence(site.failure)) : waitingNote('The restore continues if you close this page, and after a failover.'),
          siteTable(s, site.steps), hasEnded && [notesList(site), h('p', {}, linkButton('Start again', hrefWithChoices({ run: '' })))]]) }],
      end: site && [`${count(site.steps.filter(x => x.state === 'done' && hasData(x)).length, 'volume')} restored.`,
        site.steps.some(x => x.why) && h('div', {}, siteTable(s, site.steps.filter(x => x.why))), notesList(site),
        r?.read_only && !r.as_of && !r.trial && h('p', {}, 'To make backups there again, take the repository over, and resume the schedules. ', takeOverButton(r)),
        h('p', {}, h('a', { href: '#/volumes' }, 'Show the volumes'))],
    }
  },
}

/** @param {string | undefined} repository */
const isSiteRestoreRunning = repository => tasksWhere(t => t.kind === 'site-restore' && t.repository === repository).length > 0

/**
 * siteReport returns the steps of the restore that has begun, as want does. A report reads the repository, so it is
 * requested again only when the copies or the task have begun or ended.
 * @type {(s: Status, repository: string, run: string) => any}
 */
function siteReport(s, repository, run) {
  const isCopying = s.volumes.some(v => v.restoring && v.restoring.state !== 'failed')
  const whole = s.volumes.filter(v => !v.restoring).length
  const facts = JSON.stringify([isSiteRestoreRunning(repository), isCopying || whole])

  return previewed(path('repositories', repository, 'restore'), { run, dry_run: true }, facts)
}

/** @param {SiteStep} x */
const hasData = x => x.kind === 'volume' || x.kind === 'share'

/** @param {{notes?: string[]}} answer */
const notesList = answer => !!answer.notes?.length && h('ul', { class: 'byhand' }, answer.notes.map(text => h('li', {}, sentence(text))))

/** @type {Record<string, [string, string]>} */
const states = { planned: ['quiet', 'will be restored'], restoring: ['busy', 'restoring'], done: ['good', 'restored'], skipped: ['quiet', 'skipped'], failed: ['bad', 'failed'] }

/** @type {(s: Status, steps: SiteStep[]) => any} */
const siteTable = (s, steps) => table('What is restored', ['Name', 'Kind', 'Size', 'State'], steps.map(x => {
  const job = s.backups?.jobs?.find((/** @type {Job} */ j) => j.id === x.job && j.state === 'running')
  const state = s.volumes.some(v => v.id === x.job && !v.restoring) ? 'done' : x.state
  return { key: `${x.kind} ${x.name}`, cells: [x.name, x.kind.replace('-', ' '), x.size ? bytes(x.size) : '',
    [job ? taskBar(job, `Restore of ${x.name}`) : badge(...states[state] ?? ['quiet', state]), x.why && hintLine(capital(x.why))]] }
}), 'The run is empty.')

/**
 * runChoice asks which run to restore, if the newest one has related volumes from different points in time.
 * @param {SiteRestore} site
 */
function runChoice(site) {
  /** @type {import('./guide.js').Option} */
  const earlier = site.together_run
    ? { choices: { point: site.together_run }, title: 'One point in time', detail: `${site.together_run}, up to a day older` }
    : { choices: { other: '1' }, title: 'An earlier run', detail: 'Choose it from the list.' }
  const newest = { choices: { point: site.run.name }, title: 'The newest data', detail: `${site.run.name}, from several points in time` }

  return [
    note('bad', 'The newest run has volumes that were backed up together from different points in time. A database may then not fit its log.'),
    pickStep('Run', false, () => [earlier, newest], '').body?.(),
  ]
}

/** @type {(s: Status, repository: string, chosen: import('./guide.js').Choices) => any} */
function siteRestorePreview(s, repository, { point, other }) {
  if (other) {
    return whenLoaded(want(path('repositories', repository, 'runs'), Infinity), runs => pickStep('Run', false, () => runs.toReversed().map((/** @type {any} */ x) => ({
      choices: { point: x.name, other: '' }, title: time(x.time), detail: `${x.name}, ${count(x.volumes, 'volume')}` })), 'The repository has no complete run.').body?.())
  }
  const at = path('repositories', repository, 'restore'), storage = s.nodes.filter(n => n.pools.length).length
  const facts = JSON.stringify([healthFingerprint(s), s.volumes.length, repositoriesOf(s).map(r => r.restore_mode)])

  return whenLoaded(previewed(at, { run: point, dry_run: true, retry: true }, facts), (/** @type {SiteRestore} */ site) => {
    if (site.needs_choice) return runChoice(site)
    if (site.needs_mode) return restoreModeForm(repository)

    return [h('p', {}, h('b', {}, `The run is of ${time(site.run.time)}`), `, ${ago(site.run.time)}. `, h('a', { href: hrefWithChoices({ other: '1' }) }, 'Choose another run')),
      h('p', { class: 'hint' }, 'If guests were frozen for the run, each of them is of its own point in time, seconds or minutes earlier.'),
      storage < 2 && h('div', { class: 'note busy row' }, 'Only one node has a pool, so each volume gets one replica.', opens('Add a node…', 'add-node')),
      h('div', { 'data-key': 'site' }, siteTable(s, site.steps)), notesList(site),
      site.plain_disks && h('div', { class: 'note bad' }, capital(site.plain_disks)),
      h('div', { 'data-key': 'begin' }, form({ key: `restore-all-${site.run.name}`, button: 'Restore everything', fields: [incompleteField],
        send: (/** @type {Values} */ f) => ({ path: at, body: { run: site.run.name, ...f, retry: true } }),
        cli: (/** @type {Values} */ f) => `pmsapp backup restore --all --from ${shell(repository)} --run ${shell(site.run.name)}${f.incomplete ? ' --incomplete' : ''}`,
        done: saveChoicesWhenDone(answer => ({ run: answer.run.name })) }))]
  })
}
