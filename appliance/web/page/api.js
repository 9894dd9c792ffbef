// Calls of the REST interface (docs/REST.md). The browser adds the cookie of the user who is logged in. A change also
// has a header that no other site's page can send.
import { confirmHarms } from './harms.js'

/**
 * Refused is an error that a node has returned. The message and the hint are only shown. The page decides on the
 * status, the code, the reason, and the field of the request that is wrong.
 */
export class Refused extends Error {
  constructor(status, { code, message, hint, reason, field, harms } = {}) {
    super(message)
    this.status = status
    this.code = code
    this.hint = hint
    this.reason = reason
    this.field = field
    this.harms = harms
  }
}

/** patience is how long a change is repeated, in ms, while the cluster has no leader. A failover takes some seconds. */
const patience = 30_000

/**
 * settling is how long after that, in ms, a conflict may come from a new leader that is still taking over the volume.
 */
const settling = 5_000

/** farAway matches the calls that ask a repository, which may take as long as a change. */
const farAway = /^.v1.(backups|repositories|sftp-server)\b/

export const pause = ms => new Promise(done => setTimeout(done, ms))

/** id makes the key of a change. By the key the cluster knows the change, however often it is sent. */
export function id() {
  const b = crypto.getRandomValues(new Uint8Array(16))
  return [...b].map(x => x.toString(16).padStart(2, '0')).join('')
}

/** changes counts the changes that are under way, and those that have ended. The store sets onEnd. */
export const changes = { underWay: 0, ended: 0, onEnd: () => {} }

/** announceChange tells the store that its answers may be out of date. */
export function announceChange() {
  changes.ended++
  changes.onEnd()
}

/**
 * once makes a call, and does not repeat it. It announces each change, even one that has failed: a part of it may have
 * been made, or only its answer may be lost. The pieces of an upload do not count, because another call ends it.
 */
export async function once(method, path, body, key) {
  if (method === 'GET' || body instanceof Blob) return unannounced(method, path, body, key)

  changes.underWay++
  try {
    return await unannounced(method, path, body, key)
  } finally {
    changes.underWay--
    announceChange()
  }
}

/** accepted has the kinds of harm that the user has accepted, by the key of the change. */
const accepted = new Map()

/**
 * unannounced makes a call of which the store does not learn. If the leader refuses it for its harms, the user is
 * asked, and the call is repeated with their acceptance.
 */
export async function unannounced(method, path, body, key) {
  try {
    return await exchange(method, path, body, key)
  } catch (e) {
    const before = accepted.get(key) ?? []
    const kinds = e.harms?.map(harm => harm.kind).filter(kind => !before.includes(kind))
    if (!kinds?.length) throw e
    if (!await confirmHarms(e.harms)) throw new Refused(e.status, { reason: e.reason, message: 'Nothing was changed.' })

    accepted.set(key, [...before, ...kinds])
    return unannounced(method, path, body, key)
  }
}

/** exchange sends one request. A Blob is sent as it is, and any other body as JSON. */
async function exchange(method, path, body, key) {
  // A browser would drop such a name from the path, and so make another call.
  if (/\/\.\.?(\/|$)/.test(path.split('?')[0])) {
    throw new Refused(400, { message: 'A browser cannot send the names "." and "..".', hint: 'Use the command line for this.' })
  }

  const headers = {}
  if (accepted.has(key)) headers['Pmsapp-Accept'] = accepted.get(key).join()
  if (method !== 'GET') headers['Idempotency-Key'] = key
  const isRaw = body instanceof Blob
  if (body !== undefined) headers['Content-Type'] = isRaw ? 'application/octet-stream' : 'application/json'
  const r = await fetch(path, {
    method, headers, body: body === undefined || isRaw ? body : JSON.stringify(body),
    signal: AbortSignal.timeout(method === 'GET' && !farAway.test(path) ? 15_000 : 125_000),
  })
  const text = await r.text()
  let said
  try {
    said = text ? JSON.parse(text) : {}
  } catch {
    throw new Refused(r.status, { code: 'internal', message: 'This node gave an answer that is not JSON.' })
  }
  if (!r.ok) throw new Refused(r.status, { message: r.statusText, ...said.error })
  return said
}

/** get makes a call that changes nothing. */
export const get = path => once('GET', path)

/**
 * change makes a change, and the cluster carries it out once. The call is repeated with the same key while the cluster
 * has no leader, the node cannot be reached, or a new leader is still taking over. Before each repetition,
 * waiting(true) is called. It is also repeated while the nodes are checking a snapshot; each such call waits there.
 */
export async function change(method, path, body, waiting = () => {}, key = id()) {
  const until = Date.now() + patience
  let lost = -Infinity
  for (;;) {
    try {
      return await once(method, path, body, key)
    } catch (e) {
      if (e instanceof Refused && e.reason === 'checking') return change(method, path, body, waiting)
      const none = !(e instanceof Refused) || e.status === 503
      if (none) lost = Date.now()
      const again = none || e.status === 409 && e.reason !== 'harm' && Date.now() - lost < settling
      if (!again || Date.now() > until) throw e
      waiting(true)
      await pause(1000)
    }
  }
}

/** path makes the path of a call from names, which may contain any character. */
export const path = (...parts) => '/v1/' + parts.map(encodeURIComponent).join('/')
