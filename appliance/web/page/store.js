// What the page knows. It requests this again every few seconds while the page is visible.
//
// A change shows at once. api.js announces the end of each, and the nodes answer later calls with its effects (package
// views). So three kinds of answers can be older than a change. Those of the present view are requested again, those of
// other views are forgotten, and one that is still under way never replaces the answer to a later request.
import { change, changes, get, Refused } from './api.js'

const every = 3000 // ms
/** afterError is after how many ms an answer that changes seldom is requested again, if the call has failed. */
const afterError = 10_000

/**
 * known has the answers by their paths, and what is wrong. `trouble` is the newest error if this node does not answer,
 * and `since` when that began. `leaderless` is when the cluster lost its leader, or 0. `nodes` are those of the newest
 * status. `who` is the user who is logged in.
 */
export const known = { answers: new Map(), trouble: null, since: 0, leaderless: 0, nodes: [], who: null }

/** found has the texts that the user searches for in the tables of this view, by the captions of the tables. */
export const found = new Map()

/** wanted has the paths of all answers that the present view shows. */
let wanted = new Set(['/v1/status'])
/** rests has, for answers that change seldom, how long they are good, and until when the present one is. */
const rests = new Map()
/** expected has the calls that were made before the first view was there, until it wants their answers. */
const expected = new Map()
/** changed shows the view anew. */
let changed = () => {}
let timer = 0
/** round changes when a user logs out: answers to calls from before are dropped. */
let round = 0
/** replaced is when the session was last replaced by another one. A call from before may have had the former cookie. */
let replaced = 0
/** requests counts the requests. answered has, by path, the number of the newest one that was answered. */
let requests = 0
const answered = new Map()
/** afterChange is the timer of the round that follows a change. */
let afterChange = 0

/**
 * want returns the answer to a call, and has it requested again regularly while this view is shown. It returns null
 * until the first answer has come. If the answer changes seldom, `rest` says for how many ms it is good.
 */
export function want(path, rest = 0) {
  if (!wanted.has(path)) {
    wanted.add(path)
    const early = expected.get(path)
    expected.delete(path)
    if (rest) rests.set(path, { rest, until: early?.answer ? performance.now() + rest : 0 })
    else rests.delete(path) // another view may have been content with an older answer
    if (early?.answer) known.answers.set(path, early.answer)
    else ask(path, early?.coming).then(soon)
  }
  return known.answers.get(path) ?? null
}

/**
 * expect names a call that was made for the first view, so that want does not make it again. `coming` is a promise of
 * the answer, or of null if the call fails. The view does not wait for it.
 */
export function expect(path, coming) {
  const early = { coming }
  coming.then(answer => { early.answer = answer })
  expected.set(path, early)
}

/**
 * anew has the answers whose paths begin with a text requested again in the next round, although they change seldom.
 * Those that are good for ever stay.
 */
export function anew(prefix) {
  for (const [path, seldom] of rests) {
    const isFinal = seldom.rest === Infinity && known.answers.has(path)
    if (path.startsWith(prefix) && !isFinal) seldom.until = 0
  }
}

changes.onEnd = () => {
  anew('')
  expected.clear()
  for (const path of known.answers.keys()) if (!wanted.has(path)) known.answers.delete(path)

  // Changes that follow each other, as in a bulk action, get one round at their end.
  clearTimeout(afterChange)
  afterChange = setTimeout(() => {
    if (known.who && !changes.underWay) refresh()
  })
}

/** forget ends the requests for an answer that the view does not show any more. */
export function forget(path) {
  wanted.delete(path)
  known.answers.delete(path)
}

/** leave forgets which answers the view needed, and what the user searched for in it. */
export function leave() {
  wanted = new Set(['/v1/status'])
  expected.clear()
  found.clear()
}

/** redraw shows the view anew, from what is known already. */
export const redraw = () => changed()

let due = 0

/** soon shows the view anew, once for all answers that have come meanwhile. */
function soon() {
  due ||= setTimeout(() => {
    due = 0
    changed()
  })
}

/** passing tells whether an error may be over soon: this node did not answer, or the cluster is electing a leader. */
const passing = e => !(e instanceof Refused) || e.status === 503

/**
 * accept tells whether the answer to a request counts, and if so, notes it as the newest. An answer from before a
 * change counts only for the present view, which requests it again: otherwise a series of changes would freeze it.
 */
function accept(path, request) {
  if (request.round !== round || request.number < answered.get(path)) return false
  if (request.changes !== changes.ended && !wanted.has(path)) return false

  answered.set(path, request.number)
  return true
}

/** ask requests an answer, unless one is coming already, and keeps it or the error. */
async function ask(path, coming) {
  const request = { round, number: ++requests, changes: changes.ended }
  const seldom = rests.get(path), began = performance.now()
  if (seldom) seldom.until = Infinity // it is not requested again meanwhile, unless anew sets this to 0
  try {
    const answer = await (coming?.then(early => early ?? get(path)) ?? get(path))
    if (!accept(path, request)) return
    known.answers.set(path, answer)
    if (seldom?.until) seldom.until = performance.now() + seldom.rest
    if (path === '/v1/status') heard(answer)
  } catch (e) {
    if (!accept(path, request)) return
    const had = known.answers.get(path)
    if (seldom?.until) seldom.until = performance.now() + Math.min(seldom.rest, afterError)
    if (e instanceof Refused && e.status === 401) {
      if (began >= replaced) known.who = null
    } else if (path === '/v1/status') {
      known.since = known.trouble ? known.since : Date.now()
      known.trouble = e
    } else if (!had || had.refused || !passing(e)) {
      // In all other cases the old answer stays, so that the view keeps what the user reads or types.
      known.answers.set(path, { refused: e })
    }
  }
}

/** heard takes from a status which nodes there are, and whether one leads. */
function heard(status) {
  known.trouble = null
  known.nodes = status.nodes ?? []
  known.leaderless = status.leader ? 0 : known.leaderless || Date.now()
}

/** slow is how long a round waits for an answer that changes seldom, in ms. A repository may take minutes. */
const slow = 2000

/** askInRound asks as a part of a round. A slow answer does not hold the status up, and is shown when it comes. */
function askInRound(path) {
  const asked = ask(path)
  return !rests.has(path) ? asked : new Promise(done => {
    const late = setTimeout(() => done(void asked.then(redraw)), slow)
    asked.then(() => done(clearTimeout(late)))
  })
}

/** roleInterval is how often the page asks whether an admin has changed the user's role, in ms. */
const roleInterval = 10_000
let roleAsked = performance.now()

/** followRole makes the controls follow a new role. The status reports a session that has ended. */
async function followRole() {
  if (performance.now() - roleAsked < roleInterval) return
  roleAsked = performance.now()

  const now = await get('/v1/login').catch(() => null)
  if (!known.who || now?.name !== known.who.name || now.role === known.who.role) return

  known.who = now
  changed()
}

/** refresh requests everything that the view shows, now. */
export async function refresh() {
  clearTimeout(timer)
  clearTimeout(afterChange)
  followRole()
  await Promise.all([...wanted].filter(path => !(rests.get(path)?.until > performance.now())).map(askInRound))
  try {
    changed()
  } finally { // even if a view fails, the page goes on
    clearTimeout(timer)
    if (known.who && !document.hidden) timer = setTimeout(refresh, every)
  }
}

/**
 * start begins the requests for a user who has logged in. call shows the view: it is called now, and after each round.
 * If the page has just got a status, the first round begins after the usual pause.
 */
export function start(who, call, status = null) {
  known.who = who
  changed = call
  if (status) {
    known.answers.set('/v1/status', status)
    heard(status)
    timer = setTimeout(refresh, every)
  } else {
    refresh()
  }
  changed()
}

/** replaceSession changes the user's own password or second factor, which ends the session and begins another. */
export async function replaceSession(body) {
  replaced = Infinity
  try {
    return await change('POST', '/session', body)
  } finally {
    replaced = performance.now()
  }
}

/** stop ends the requests, because the user has left. */
export function stop() {
  round++
  clearTimeout(timer)
  known.who = null
}

document.addEventListener('visibilitychange', () => {
  if (!document.hidden && known.who) refresh()
})
