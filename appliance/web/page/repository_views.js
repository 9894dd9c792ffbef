// @ts-check
// The list of all repositories, the page of one, and that of a volume's backups in it.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { bytes, bytesIf, count, shell, time } from './format.js'
import { badge, capital, commas, hintLine, line, loading, press, table, timeAgo } from './parts.js'
import { may } from './roles.js'
import { sure, typed } from './form.js'
import { card, facts, heading, stats, withSign } from './widgets.js'
import { note, shortList } from './guide.js'
import { opens } from './guide_links.js'
import { jobTable, repositoriesOf } from './backup_jobs.js'
import { backupTable, byVolume, backupFaultBadge, withBackupList, fetchBackups, noRepository } from './backup_list.js'
import { repositorySettingsForm, takeOverButton } from './repository_forms.js'
import { restoreModeForm } from './restore_mode.js'
import { repositoryFault } from './status_colors.js'
import { ownWarnings } from './subject_warnings.js'
import { page } from './page_layout.js'
import { rowActions } from './menu.js'
import { list } from './list.js'
import { columns, textOf } from './volume_columns.js'
import { isActive } from './volume_owners.js'
import { dialogButton } from './dialog.js'

/** @import { Status } from './guide.js' */
/** @import { Job, Repository } from './backup_jobs.js' */

/** @param {...string} names */
export const repositoryHref = (...names) => `#/backups/${names.map(encodeURIComponent).join('/')}`

/** @type {(s: Status, r: Repository) => any} */
function stateBadge(s, r) {
  const fault = repositoryFault(s, r)
  return fault ? badge(...fault) : r.away ? badge('quiet', 'unplugged') : r.read_only ? badge('quiet', 'read-only')
    : !r.confirmed ? badge('busy', 'sheet not confirmed') : r.last_run ? badge('good', 'good') : badge('quiet', 'no run yet')
}

/** @param {Repository} r */
const repositoryStats = r => stats([['Last complete run', r.last_run ? timeAgo(r.last_run) : 'none'], ['Last check', r.last_check ? timeAgo(r.last_check) : 'none'],
  ['Stored', bytesIf(r.usage?.stored_bytes)], ['Object lock', r.lock_days ? count(r.lock_days, 'day') : 'none', r.lock_days ? '' : 'An intruder can delete these backups.']])

/** @param {Repository} r */
const locationText = r => `${r.address}${r.node ? ` on ${r.node}` : ''}`

/** backups shows the repositories, their jobs, and the last backup of each volume. */
export function backups() {
  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()

  const all = repositoriesOf(s)
  if (!all.length) return h('div', {}, heading('Backups', {}, opens('Restore from a backup…', 'restore-all')), noRepository())

  const toolbar = [all.some(r => !r.read_only) && withSign('backups', opens('Back up now…', 'back-up', {}, true)),
    withSign('restore', opens('Restore…', 'restore')), opens('Add a repository…', 'add-repository')]

  return h('div', {}, heading('Backups', {}, toolbar), jobCard(s.backups?.jobs), repositoryCard(s), lastBackups(s))
}

/** @param {Job[]} [jobs] */
const jobCard = (jobs = []) => jobs.length > 0 && card('Jobs', { key: 'jobs', icon: 'activity' }, jobTable(jobs))

/** @param {Status} s */
function lastBackups(s) {
  const all = s.volumes.filter(v => isActive(v) && !v.scratch)

  return all.length > 0 && card('Volumes and shares', { key: 'volumes', icon: 'volumes' }, list(all, {
    caption: 'Last backups', sort: 'Last backup', key: v => v.id, name: v => v.name, text: textOf,
    columns: [...columns(s, () => '').filter(c => ['Name', 'Space', 'Last backup'].includes(c.head)),
      { head: 'Repositories', cell: v => v.backups?.map(b => b.repository).join(', ') },
      { head: '', cell: v => rowActions(v.name, v.backups && opens('Restore…', 'restore', { volume: v.id }), opens('Back up…', 'back-up', { volume: v.name })) }],
  }))
}

/** @param {Status} s */
function repositoryCard(s) {
  const all = repositoriesOf(s), left = s.backups?.unprotected ?? [], written = all.find(r => !r.read_only)
  return card('Repositories', { key: 'repositories', icon: 'backups' },
    left.length > 0 && h('div', { class: 'note busy row' }, `No schedule backs up ${shortList(left)}.`, written && opens('Add a schedule…', 'schedule-backups', { repository: written.name })),
    table('Repositories', ['Name', 'State', 'Last backup', 'Last check', 'Object lock', ''], all.map(r => ({ key: r.name, cells: [
      [h('a', { href: repositoryHref(r.name) }, r.name), hintLine(locationText(r))], [stateBadge(s, r), r.trouble && hintLine(capital(r.trouble))],
      r.last_run && timeAgo(r.last_run), r.last_check && timeAgo(r.last_check), r.lock_days ? count(r.lock_days, 'day') : 'none',
      rowActions(r.name, Object.values(repositoryActions(s, r)))] })), ''))
}

/** @type {(name: string, volume?: string) => any} */
export function repository(name, volume) {
  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()
  const r = repositoriesOf(s).find(x => x.name === name), back = ['#/backups', 'Backups']
  if (!r) return h('div', {}, heading(name, { back }), h('p', {}, 'There is no repository with this name.'))
  if (volume) {
    const answer = fetchBackups({ repository: name, volume })
    return h('div', {}, heading(`Backups of ${answer?.backups?.[0]?.volume ?? 'a volume'}`, { back: [repositoryHref(name), name] }), h('section', {}, withBackupList(answer, backupTable)))
  }

  const warnings = (s.alerts ?? []).flatMap(({ subject, level = 'warning', ...a }) =>
    subject && (subject.type === 'repository' ? subject.name : a.arguments?.repository) === name ? [{ ...a, subject, level }] : [])

  return page({
    title: name, href: repositoryHref(name), back, sign: 'backups', badge: stateBadge(s, r), says: locationText(r),
    ...repositoryActions(s, r),
    notes: [ownWarnings(warnings, s), r.trouble && note('bad', capital(r.trouble)), r.withheld && restoreModeForm(name), r.as_of ? note('busy', `The bucket is read as it was on ${time(r.as_of)}.`)
      : r.read_only && h('div', { class: 'note busy row' }, `This cluster only reads the repository${r.writer ? `, because ${r.writer} writes to it` : ''}.`, r.trial ? ' It is a trial.' : takeOverButton(r))],
    figures: repositoryStats(r),
    tabs: [
      { name: 'Contents', show: () => [jobCard(s.backups?.jobs?.filter(j => j.repository === name)), contents(name)] },
      { name: 'Details', show: () => h('section', {}, detailsList(r),
        may('POST /v1/repositories/{name}') && r.public_key && [h('p', {}, 'The user on the server needs this line in ~/.ssh/authorized_keys:'), line(r.public_key)]) }],
  })
}

/** @type {(s: Status, r: Repository) => {toolbar: any[], menu: any[]}} */
export const repositoryActions = (s, r) => ({
  toolbar: [!r.read_only && withSign('backups', opens('Back up now…', 'back-up', { repository: r.name }, true)),
    withSign('check', opens('Check…', 'verify', { repository: r.name })), withSign('restore', opens('Restore everything…', 'restore-all', { repository: r.name }))],
  menu: [dialogButton(`Settings of ${r.name}`, () => repositorySettingsForm(s, r), { text: 'Change the settings', call: 'POST /v1/repositories/{name}' }),
    opens('Recovery sheet…', 'sheet', { repository: r.name }), press('Remove…', () => confirmRemove(r), true, 'DELETE /v1/repositories/{name}')],
})

/** @param {string} name  of a repository */
const contents = name => card('Volumes and shares', { key: 'volumes' }, withBackupList(fetchBackups({ repository: name }), all => table('Volumes with backups', ['Name', 'Size', 'Backups', 'Newest', 'Oldest', ''],
    byVolume(all).map(of => ({ of, b: of[of.length - 1] })).map(({ of, b }) => ({ key: b.volume_id, cells: [
      [h('a', { href: repositoryHref(name, b.volume_id) }, b.volume), ' ', b.volume_gone && badge('quiet', 'not in this cluster'), backupFaultBadge(of.find(x => x.failed_check) ?? b)], bytes(b.size), of.length,
      timeAgo(b.time), timeAgo(of[0].time), opens('Restore…', 'restore', { volume: b.volume_id })] })), 'There is no backup yet.')))

/** @param {Repository} r */
const detailsList = r => facts([
  ['Schedules', r.schedules?.length ? commas(r.schedules.map(x => h('a', { href: `#/schedules/${encodeURIComponent(x)}` }, x)))
    : ['none ', !r.read_only && opens('Schedule backups…', 'add-repository', { repository: r.name })]],
  ['Recovery sheet', r.confirmed ? 'confirmed' : ['not confirmed ', opens('Confirm…', 'sheet', { repository: r.name })]],
  ['Verified', `${r.verify_data} % of the data each month`], ['Speed limit', r.limit && `${bytes(r.limit)} per second`],
  ['Locked until', r.locked_until && time(r.locked_until)], ['Last garbage collection', r.last_cleaned && timeAgo(r.last_cleaned)],
])

/** @param {Repository} r */
const confirmRemove = r => sure(`Remove ${r.name}`, ['The cluster forgets the repository and its passphrase. Nothing is deleted there.',
  r.confirmed ? 'With the recovery sheet you can add it again.' : 'Its recovery sheet was never confirmed. Without the sheet nobody can ever read these backups again.'], {
  key: `delete-repository-${r.name}`, button: 'Remove repository', fields: [typed(r.name)], done: () => { location.hash = '#/backups' },
  send: () => ({ method: 'DELETE', path: path('repositories', r.name) }), cli: () => `pmsapp repository remove ${shell(r.name)}`,
})
