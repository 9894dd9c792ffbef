// @ts-check
// The progress of backup, restore and check jobs, and the guides that start a backup or a check.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { bytes, count, shell, span } from './format.js'
import { badge, capital, hintLine, linkButton, table, trouble } from './parts.js'
import { asks, form } from './form.js'
import { progressBar, note, pickStep, shortList, waitingNote } from './guide.js'
import { saveChoicesWhenDone, hrefWithChoices, opens } from './guide_links.js'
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

/** @type {Record<string, string>} */
const jobKindNames = { backup: 'Backup', restore: 'Restore', check: 'Check', clean: 'Garbage collection' }

/** @param {Job} j */
const titleOf = j => `${jobKindNames[j.kind] ?? j.kind} of ${j.volumes?.length ? shortList(j.volumes) : j.repository}`

/** @param {Job} j */
export const jobBar = j => progressBar(titleOf(j), j.done, j.total, [(j.volumes?.length ?? 0) > 1 && j.volume,
  j.total > 0 && `${bytes(j.done)} of ${bytes(j.total)}`, j.eta_seconds >= 1 && `${span(j.eta_seconds)} left`].filter(Boolean).join(', ') || 'Working in the repository …')

/**
 * cancels is the button that cancels a backup or a restore. `what` names the job.
 * @type {(id: string, kind: string, what: string) => any}
 */
const cancels = (id, kind, what) => asks({ text: `Cancel the ${kind}`, key: `cancel-${id}`, title: `Cancel the ${what}`,
  says: kind === 'backup' ? 'Backups that are complete stay.' : 'The new volume is not filled any further. The backup stays as it is.',
  change: { method: 'DELETE', path: path('backup-jobs', id) }, cli: `pmsapp backup cancel ${shell(id)}` })

/** @param {Job} j */
const cancelButton = j => j.kind !== 'backup' && j.kind !== 'restore' ? '' : cancels(j.id, j.kind, `${j.kind} of ${shortList(j.volumes ?? [])}`)

/**
 * jobTable shows the jobs that run or wait.
 * @param {Job[]} all
 */
export const jobTable = all => table('Jobs', ['Job', 'Repository', 'State', 'Progress', ''], all.map(j => ({ key: j.id, cells: [titleOf(j), j.repository,
  [j.state === 'failed' || j.retrying ? badge('bad', j.retrying ? 'retrying' : 'failed') : badge('busy', j.state), j.why && hintLine(capital(j.why))], j.state === 'running' ? jobBar(j) : '', cancelButton(j)] })), 'No job is running.')

/**
 * jobStep is the step of a guide that follows a job to its end.
 * @type {(title: string, says: any, id?: string) => Step}
 */
export function jobStep(title, says, id) {
  const j = id ? want(path('backup-jobs', id)) : null
  const again = h('p', {}, linkButton('Start again', hrefWithChoices({ job: '' })))
  return { title, says, done: j?.state === 'done', body: () => !j ? waitingNote('Loading …')
    : j.refused?.status === 404 ? [note('busy', 'The job was cancelled, or ended some time ago. The events say how.'), again]
      : j.refused ? trouble(j.refused)
        : j.state === 'failed' ? [note('bad', capital(j.why || 'the job has failed')), again]
          : [j.state === 'running' ? jobBar(j) : waitingNote(j.retrying ? 'The job has failed, and will be retried …' : 'The job is queued …'),
            j.why && note(j.retrying ? 'bad' : 'busy', capital(j.why)), h('p', {}, cancelButton(j))] }
}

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
  plan(s, { volume, repository, job }) {
    const [r, pick] = pickRepository(repositoriesOf(s).filter(x => !x.read_only), repository)
    return {
      title: volume && `Back up ${volume}`,
      steps: [pick,
        { title: 'Start the backup', done: !!job, body: () => r && backupForm(r, volume), says: 'All volumes are backed up as of the same point in time.' },
        jobStep('Send the data', 'Only what has changed since the last backup is read. The job continues if you close this page, and after a failover.', job)],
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
    key: `back-up-${r.name}`, button: 'Back up', done: saveChoicesWhenDone(j => ({ job: j.id })),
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
  plan(s, { repository, job }) {
    const [r, pick] = pickRepository(repositoriesOf(s), repository)
    return {
      steps: [pick,
        { title: 'Start the check', done: !!job, says: 'It verifies that all chunks of all backups exist.', body: () => r && form({
          key: `verify-${r.name}`, button: 'Check', done: saveChoicesWhenDone(j => ({ job: j.id })),
          fields: [{ name: 'all_data', type: 'check', label: 'Also download all data', hint: 'That takes as long as a restore, and a provider may charge for it.' }],
          send: (/** @type {Values} */ f) => ({ path: path('repositories', r.name, 'verify'), body: f }),
          cli: (/** @type {Values} */ f) => `pmsapp backup verify --from ${shell(r.name)}${f.all_data ? ' --all-data' : ''}` }) },
        jobStep('Read the repository', '', job)],
      end: 'The check has found no errors.',
    }
  },
}
