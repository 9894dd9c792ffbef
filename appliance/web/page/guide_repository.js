// @ts-check
// The guides that begin backups to a new repository, and that show its recovery sheet again.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { capital, commas, whenLoaded } from './parts.js'
import { form } from './form.js'
import { manualSteps, note } from './guide.js'
import { saveChoicesWhenDone, hrefWithChoices, opens } from './guide_links.js'
import { repositoriesOf } from './backup_jobs.js'
import { adviceByRepository, addRepositorySteps, secretField } from './repository_forms.js'
import { addDestination, allSchedules, backupSchedule, runSchedule } from './schedules.js'
import { dialogButton } from './dialog.js'
import { sheetWithButtons } from './encryption_sheet.js'

/** @import { Guide, Step, Values } from './guide.js' */
/** @import { Repository } from './backup_jobs.js' */

/**
 * sheetSteps returns the steps that print the recovery sheet and prove that somebody has it. The sheet is hidden before
 * the passphrase is asked for, so that it is typed from the paper.
 * @type {(r: Repository | undefined, isPrinted: boolean) => Step[]}
 */
const sheetSteps = (r, isPrinted) => [
  { title: 'Print the recovery sheet', done: isPrinted, says: 'Without its passphrase nobody can read the backups after a fire. Keep it off-site, where only you can get at it.',
    body: () => r && whenLoaded(want(path('repositories', r.name, 'sheet'), Infinity), sheet => [
      !r.lock_days && note('busy', 'This repository has no object lock, so somebody who takes over the cluster can destroy the backups in it.'),
      sheetWithButtons(sheet.lines, `repository-sheet-${r.name}`, h('a', { class: 'button', href: hrefWithChoices({ printed: '1' }) }, 'I have the sheet')),
      adviceByRepository.get(r.name) && h('details', {}, h('summary', {}, 'More advice for this repository'), manualSteps(adviceByRepository.get(r.name).map(capital)))]) },
  { title: 'Type the passphrase from the sheet', done: r?.confirmed, says: 'That proves that the sheet can be read.', body: () => r && [form({
    key: `confirm-sheet-${r.name}`, button: 'Confirm', fields: [{ name: 'passphrase', label: 'Passphrase', ...secretField }],
    send: (/** @type {Values} */ f) => ({ path: path('repositories', r.name, 'confirm'), body: f }), cli: () => `pmsapp repository confirm ${shell(r.name)}`,
  }), h('p', {}, h('a', { href: hrefWithChoices({ printed: '' }) }, 'Show the sheet again'))] }]

/**
 * scheduleForm offers to add the repository to an existing backup schedule, so that one snapshot serves all
 * repositories.
 * @param {string} to
 */
function scheduleForm(to) {
  const others = allSchedules().filter(x => x.backup_to), own = () => backupSchedule(to, () => {})
  return others.length ? [addDestination(to, others), dialogButton('Create another schedule instead', own)] : own()
}

/** @type {Guide} */
export const addRepository = {
  title: 'Add a repository', icon: 'plus', says: 'Keep backups off-site, so that they survive a fire, a theft or ransomware in a guest.',
  plan(s, chosen) {
    const r = repositoriesOf(s).find(x => x.name === chosen.repository), place = addRepositorySteps(s, chosen, { added: r })
    if (r?.read_only) {
      return { steps: place, end: [`The location already had a repository, so this cluster only reads it until you take it over on its page.`,
        h('p', { class: 'row' }, opens('Restore a volume…', 'restore'), opens('Restore everything…', 'restore-all', { repository: r.name }))] }
    }
    return {
      steps: [...place, ...sheetSteps(r, !!chosen.printed || !!r?.confirmed),
        { title: 'Send backups there regularly', done: r?.schedules?.length && `By the schedule ${and(r.schedules)}`, body: () => r && scheduleForm(r.name),
          says: 'A schedule makes the backups, and deletes the old ones by its rules.' }],
      end: ['The backups are set up. The first one is made when the schedule is due.', h('p', {}, s.volumes.length > 0 && runSchedule(r?.schedules?.[0], true))],
    }
  },
}

/** @type {Guide} */
export const recoverySheetGuide = {
  title: 'Recovery sheet', icon: 'key', says: 'It has all that is needed to restore after the whole cluster is lost.',
  plan(s, { repository, printed }) {
    const r = repositoriesOf(s).find(x => x.name === repository)
    return r ? { title: `Recovery sheet of ${r.name}`, steps: sheetSteps(r, !!printed), end: 'The recovery sheet is confirmed.' } : { steps: [], end: 'There is no such repository.' }
  },
}

/** @type {Guide} */
export const scheduleBackups = {
  title: 'Schedule backups', icon: 'schedules', says: 'A schedule makes backups regularly, and deletes the old ones by its rules.',
  plan(s, { repository, made }) {
    const others = repositoriesOf(s).flatMap(r => r.schedules ?? []), to = repository ?? repositoriesOf(s).find(r => !r.read_only)?.name
    const link = (/** @type {string} */ name) => h('a', { href: `#/schedules/${encodeURIComponent(name)}` }, name)
    const rest = others.length && s.backups?.unprotected?.length ? { volumes: s.backups.unprotected } : {}
    return {
      steps: [{ title: 'Create the schedule', done: made, body: () => backupSchedule(to, saveChoicesWhenDone(x => ({ made: x.name })), rest),
        says: others.length > 0 && h('p', {}, 'Or add the volumes to a schedule that makes backups already: ', commas(others.map(link)), '.') }],
      end: made && h('p', {}, 'The schedule ', link(made), ' is active.'),
    }
  },
}
