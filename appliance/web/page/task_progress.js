// @ts-check
// How views, guides and dialogs follow long work: they read its task, and show it in one way.
import { h } from './dom.js'
import { Refused, get, path, pause } from './api.js'
import { want } from './store.js'
import { bytes, shell, span } from './format.js'
import { badge, capital, hintLine, linkButton, table, whenLoaded } from './parts.js'
import { asks } from './form.js'
import { note, progressBar, waitingNote } from './guide.js'
import { hrefWithChoices } from './guide_links.js'

/** @import { Task } from '../api_types.js' */

/** allTasks returns the tasks that have not ended, as want does. */
export const allTasks = () => want('/v1/tasks?all=1')

/** @type {(fits: (t: Task) => any) => Task[]} */
export const tasksWhere = fits => [allTasks()].flat().filter(t => t?.id && fits(t))

/**
 * awaitTask returns when a task has ended, or cannot be read. It is for dialogs, which the store does not redraw.
 * @type {(id: string, report: (text: string) => void) => Promise<void>}
 */
export async function awaitTask(id, report) {
  for (;;) {
    try {
      const t = await get(`${path('tasks', id)}?wait=2`)
      if (t.ended || t.blocked) return
      report(amountOf(t))
    } catch (e) {
      if (e instanceof Refused && e.status !== 503) return
      await pause(1000)
    }
  }
}

/** @typedef {{done: number, total: number, eta_seconds: number, state: string}} Progress  a task, or a backup job */

/** @param {Progress} t */
const amountOf = t => t.total > 0 ? `${bytes(t.done)} of ${bytes(t.total)}${t.state === 'running' && t.eta_seconds >= 1 ? `, ${span(t.eta_seconds)} left` : ''}` : ''

/** @type {(t: Progress, label: string) => any} */
export const taskBar = (t, label) => progressBar(label, t.done, t.total, amountOf(t))

/** @param {Task} t */
const isFailing = t => t.state === 'failed' || t.retrying || t.blocked

/** @param {Task} t */
const cancelButton = t => !t.cancellable ? '' : asks({ text: `Cancel the ${t.title?.split(' ')[0]}`, key: `cancel-${t.id}`, title: `Cancel the ${t.title}`,
  says: t.after_cancel ?? 'The task stops.', change: { method: 'DELETE', path: path('tasks', t.id) }, cli: `pmsapp task cancel ${shell(t.id)}` })

/** @param {Task} t */
const nameOfTask = ({ title = '' }) => title.charAt(0).toUpperCase() + title.slice(1)

/** @param {Task[]} all */
export const taskTable = all => table('Running tasks', ['Task', 'Volume', 'State', 'Progress', ''], all.map(t => ({ key: t.id, cells: [
  nameOfTask(t), t.volume ? h('a', { href: `#/volumes/${encodeURIComponent(t.volume)}` }, t.volume) : '',
  [badge(isFailing(t) ? 'bad' : 'busy', t.retrying ? 'retrying' : t.state), t.why ? hintLine(t.why) : ''],
  t.total > 0 ? taskBar(t, nameOfTask(t)) : '', cancelButton(t)] })), 'No task is running.')

/**
 * taskProgress shows in a guide how far a task is. There is none until the leader lists it.
 * @param {Task} [t]
 */
export const taskProgress = t => !t ? waitingNote('Waiting for the leader …') : [
  t.state === 'running' ? taskBar(t, nameOfTask(t)) : waitingNote(`The ${t.title} ${t.retrying ? 'has failed, and will be retried' : 'waits'} …`),
  t.why && note(isFailing(t) ? 'bad' : 'busy', capital(t.why)), h('p', {}, cancelButton(t))]

/**
 * taskStep is the step of a guide that follows a task to its end. The guide has the id in its choice `task`.
 * @type {(title: string, says: string, id?: string) => import('./guide.js').Step}
 */
export function taskStep(title, says, id) {
  const t = id ? want(path('tasks', id)) : null
  const again = h('p', {}, linkButton('Start again', hrefWithChoices({ task: '' })))

  return { title, says: [says, 'The work continues if you close this page, and after a failover.'], done: t?.state === 'done', body: () => [
    whenLoaded(t, () => !t.ended ? taskProgress(t) : note('bad', `The ${t.title} ${t.state === 'failed' ? 'has failed' : 'was cancelled'}. `, capital(t.why))),
    (t?.ended || t?.blocked || t?.refused?.status === 404) && again] }
}
