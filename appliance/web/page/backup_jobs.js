// @ts-check
// The guides that start a backup or a check.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { count, shell } from './format.js'
import { form } from './form.js'
import { pickStep, shortList } from './guide.js'
import { saveChoicesWhenDone, opens } from './guide_links.js'
import { taskStep, taskTable, tasksWhere } from './task_progress.js'
import { isActive } from './volume_owners.js'

/** @import { Guide, Status, Step, Values } from './guide.js' */

/**
 * @typedef {import('../api_types.js').Repository} Repository
 * @typedef {import('../api_types.js').Backup} Backup
 * @typedef {import('../api_types.js').BackupJob} Job
 * @typedef {import('../api_types.js').SiteStep} SiteStep
 * @typedef {import('../api_types.js').SiteRestore} SiteRestore
 */

/** @type {(s: Status) => Repository[]} */
export const repositoriesOf = s => s.backups?.repositories ?? []

/** @param {Job[]} all */
export const jobTable = all => taskTable(tasksWhere(t => all.some(j => j.id === t.job)))

/**
 * pickRepository is the step in which users choose a repository. If there is only one, it is chosen automatically.
 * @type {(all: Repository[], name?: string) => [Repository | undefined, Step]}
 */
function pickRepository(all, name) {
  const r = all.length === 1 ? all[0] : all.find(x => x.name === name)
  const step = pickStep('Choose the repository', r?.name, () => all.map(x => ({ choices: { repository: x.name }, title: x.name, detail: x.address })), '')
  return [r, all.length ? step : { ...step, body: () => [h('p', {}, 'There is no repository that this cluster writes to.'), opens('Add a repository…', 'add-repository', {}, true)] }]
}

/** @type {Guide} */
export const backUpGuide = {
  title: 'Back up now', icon: 'backups', says: 'Send volumes or shares to a repository. Such a backup stays until you delete it.',
  plan(s, { volume, repository, task }) {
    const [r, pick] = pickRepository(repositoriesOf(s).filter(x => !x.read_only), repository)
    return {
      title: volume && `Back up ${volume}`,
      steps: [pick,
        { title: 'Start the backup', done: !!task, body: () => r && backupForm(r, volume), says: 'All volumes are backed up as of the same point in time.' },
        taskStep('Send the data', 'Only what has changed since the last backup is read.', task)],
      end: ['The backup is complete.', r && h('p', {}, h('a', { href: `#/backups/${encodeURIComponent(r.name)}` }, `Show the backups in ${r.name}`))],
    }
  },
}

/** volumesToBackUp names the volumes that "All" stands for at this moment. */
const volumesToBackUp = () => /** @type {Status} */ (want('/v1/status')).volumes.filter(v => !v.restoring && !v.importing && !v.scratch && isActive(v)).map(v => v.name)

/** @type {(r: Repository, volume?: string) => any} */
function backupForm(r, volume) {
  const all = volumesToBackUp(), volumes = (/** @type {Values} */ f) => f.which === 'all' ? volumesToBackUp() : f.volumes
  return form({
    key: `back-up-${r.name}`, button: 'Back up', done: saveChoicesWhenDone(j => ({ task: j.task })),
    fields: [
      { name: 'which', label: 'What', type: 'radios', value: volume ? 'some' : 'all', options: [['all', `All: ${count(all.length, 'volume')}`, shortList(all)], ['some', 'Selected volumes']] },
      { name: 'volumes', label: 'Volumes', type: 'lines', value: volume, when: (/** @type {Values} */ f) => f.which === 'some', hint: 'Names of volumes and shares, one on each line',
        check: (/** @type {string[]} */ names) => names.length ? '' : 'Type at least one name.' },
      { name: 'name', label: 'Name of the backup', optional: true, hint: 'If it is empty, the backup is named by the time.',
        check: (/** @type {string} */ x) => /^[\w.:-]{0,63}$/.test(x) ? '' : 'Only letters (A to Z), digits and _ - . : are allowed, at most 63.' }],
    send: (/** @type {Values} */ f) => ({ path: '/v1/backups', body: { volumes: volumes(f), repository: r.name, name: f.name || undefined } }),
    cli: (/** @type {Values} */ f) => `pmsapp backup create ${volumes(f).map(shell).join(' ') || 'VOLUME'} --to ${shell(r.name)}${f.name ? ` --name ${shell(f.name)}` : ''}`,
  })
}

/** @type {Guide} */
export const verifyGuide = {
  title: 'Check the backups', icon: 'check', says: 'Verify now that all backups can be read. The cluster also does that regularly.',
  plan(s, { repository, task }) {
    const [r, pick] = pickRepository(repositoriesOf(s), repository)
    return {
      steps: [pick,
        { title: 'Start the check', done: !!task, says: 'It verifies that all chunks of all backups exist.', body: () => r && form({
          key: `verify-${r.name}`, button: 'Check', done: saveChoicesWhenDone(j => ({ task: j.task })),
          fields: [{ name: 'all_data', type: 'check', label: 'Also download all data', hint: 'That takes as long as a restore, and a provider may charge for it.' }],
          send: (/** @type {Values} */ f) => ({ path: path('repositories', r.name, 'verify'), body: f }),
          cli: (/** @type {Values} */ f) => `pmsapp backup verify --from ${shell(r.name)}${f.all_data ? ' --all-data' : ''}` }) },
        taskStep('Read the repository', '', task)],
      end: 'The check has found no errors.',
    }
  },
}
