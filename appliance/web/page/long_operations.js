// @ts-check
// The restore of a site takes many calls. The cluster does what can be done at each, and the client repeats the call
// until all is done. The page does that in every view. It keeps the call in the storage of the tab, so it goes on after
// a reload, and no link can start a restore. Such a call has no secret.
import { Refused, announceChange, id, unannounced } from './api.js'
import { known, redraw } from './store.js'
import { currentChoices, hrefWithChoices, saveChoices } from './guide_links.js'

/** @import { Job, SiteStep } from './backup_jobs.js' */

/**
 * @typedef {object} Run
 * @property {string} id
 * @property {string} title
 * @property {string} address  of its guide
 * @property {string} user  who has begun it
 * @property {{path: string, body: any}} call
 * @property {{done: boolean} & any} progress  the newest response
 * @property {number} asked  when it came
 * @property {number} refusals  how many calls in a row were refused
 * @property {{message: string, hint?: string}} [refusal]  the last of them
 */

const repeatMillis = 2000 // ms
/**
 * maxRefusals is the number of consecutive refusals after which the page gives up. A new leader refuses calls for some
 * seconds.
 */
const maxRefusals = 10

/** @type {Record<string, Run>} */
const runs = load()
let timer = 0

function load() {
  try {
    return JSON.parse(sessionStorage.getItem('runs') ?? '{}')
  } catch { // the browser allows no storage
    return {}
  }
}

function save() {
  try {
    sessionStorage.setItem('runs', JSON.stringify(runs))
  } catch { /* after a reload the user has to begin again, and the cluster goes on where it was */ }
}

const user = () => /** @type {{name: string} | null} */ (known.who)?.name

/** @param {Run} r */
export const hasStopped = r => r.refusals >= maxRefusals

/** unfinished returns the runs of this user that are not done. */
export const unfinished = () => Object.values(runs).filter(r => r.user === user() && !r.progress.done)

/**
 * runOf returns the run with a key, for its guide. A finished run is returned only if the URL names it, because the
 * same repository may be restored again later.
 * @param {string} key
 */
export function runOf(key) {
  const r = runs[key]
  if (!r || r.user !== user() || r.progress.done && currentChoices().run !== r.id) return undefined
  if (currentChoices().run !== r.id) saveChoices({ run: r.id })
  return r
}

/**
 * beginRun records that the first call of a run was accepted. It returns the choices that name the run.
 * @type {(key: string, what: {title: string, address: string, call: Run['call']}, progress: any) => {run: string}}
 */
export function beginRun(key, what, progress) {
  const r = runs[key] = { ...what, id: id().slice(0, 8), user: user() ?? '', progress: withDoneFlag(progress), asked: Date.now(), refusals: 0 }
  save()
  scheduleRound()
  return { run: r.id }
}

/**
 * forgetRun ends the calls of a run. The cluster finishes the copies that it has begun.
 * @param {string} key
 */
export function forgetRun(key) {
  delete runs[key]
  save()
  history.replaceState(null, '', hrefWithChoices({ run: '' }))
  redraw()
}

/**
 * withDoneFlag adds the field `done` to a response.
 * @param {{steps?: SiteStep[]}} answer
 */
const withDoneFlag = answer => ({ ...answer, done: !answer.steps?.some(x => x.state === 'planned' || x.state === 'restoring') })

/**
 * waitsForJobs tells whether all jobs that a run waits for are still under way. A call would then change nothing, and
 * cost requests at the provider of a repository. A hidden tab has no new status, so it calls once a minute.
 * @param {Run} r
 */
function waitsForJobs(r) {
  const awaited = /** @type {SiteStep[]} */ (r.progress.steps ?? []).flatMap(x => x.job ?? [])
  const going = /** @type {Job[]} */ (known.answers.get('/v1/status')?.backups?.jobs ?? []).filter(j => j.state !== 'failed').map(j => j.id)
  return awaited.length > 0 && awaited.every(job => going.includes(job)) && !(document.hidden && Date.now() - r.asked > 60_000)
}

function scheduleRound() {
  if (timer || !Object.values(runs).some(r => !r.progress.done && !hasStopped(r))) return
  timer = setTimeout(async () => {
    await Promise.all(unfinished().filter(r => !hasStopped(r) && !waitsForJobs(r)).map(repeatCall))
    save()
    timer = 0
    scheduleRound()
    if (user()) redraw()
  }, repeatMillis)
}

/**
 * repeatCall announces only the end of a run. Otherwise a repository would be asked for its lists every few seconds.
 * @param {Run} r
 */
async function repeatCall(r) {
  try {
    r.progress = withDoneFlag(await unannounced('POST', r.call.path, r.call.body, id()))
    Object.assign(r, { asked: Date.now(), refusals: 0, refusal: undefined })
    if (r.progress.done) announceChange()
  } catch (e) {
    if (!(e instanceof Refused) || e.status === 503 || e.status === 401) return // a failover, or the user logs in again
    Object.assign(r, { refusals: r.refusals + 1, refusal: { message: e.message, hint: e.hint } })
  }
}

scheduleRound()
