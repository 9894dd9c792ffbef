// @ts-check
// Makes the tour on a real cluster, and saves its answers. TestRecordAnswers in systemtest/web runs this with the address
// of a proxy that adds the admin token, the name of the state, the pattern of the links, and the password of the users
// "the-ROLE" if the other roles are to make the tour, too.
import { writeFileSync } from 'node:fs'
import { request as send } from 'node:http'
import { json } from 'node:stream/consumers'
import { connect } from './browser.mjs'
import { fileOf, keyOf } from './recordings.mjs'
import { makeTour } from './tour.mjs'

/** @import { Answer, Request } from './browser.mjs' */

const [proxy, state, followed, password] = process.argv.slice(2)
const roles = password ? ['admin', 'operator', 'read-only'] : ['admin']
const time = new Date().toISOString()

/** @type {(request: Request, token?: string) => Promise<Answer>} */
const ask = ({ method, path, body }, token) => new Promise((resolve, reject) => {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': crypto.randomUUID(), ...token && { Authorization: `Bearer ${token}` } }

  send(proxy + path, { method, headers }, response => json(response).then(body => resolve({ status: response.statusCode ?? 0, body }), reject))
    .on('error', reject)
    .end(JSON.stringify(body))
})

/** @type {Map<string, Answer>} */
const answers = new Map()

for (const role of roles) {
  const session = role === 'admin' ? undefined : await ask({ method: 'POST', path: '/v1/login', body: { user: `the-${role}`, password } })
  /** @type {Map<string, Promise<Answer>>} */
  const own = new Map()

  /**
   * answerOnce keeps a role's answer only if it is of another kind than the first one, or about the user.
   * @type {(request: Request) => Promise<Answer>}
   */
  async function answerOnce(request) {
    const key = keyOf(request)
    const answer = await ask(request, session?.body.token)
    const first = answers.get(key)
    if (first?.status === answer.status && !request.path.startsWith('/v1/login')) return first

    answers.set(first ? `${role}: ${key}` : key, answer)
    return answer
  }

  await connect(request => own.getOrInsertComputed(keyOf(request), () => answerOnce(request)), time)
  await makeTour(new RegExp(followed))
}

/**
 * shorten cuts the two kinds of lists that would take most of a recording: the lines of scripts, and the events.
 * @type {(key: string, value: any) => any}
 */
function shorten(key, value) {
  if (value?.file && value.lines) return { ...value, lines: value.lines.slice(0, 3) }

  return key === 'body' && value?.[0]?.index ? value.slice(-15) : value
}

// Each answer has a line, so that a diff shows which ones have changed.
const lines = [...answers].map(([key, answer]) => `${JSON.stringify(key)}:${JSON.stringify(answer, shorten)}`).sort()
writeFileSync(fileOf(state), `${JSON.stringify({ time, roles, followed }).slice(0, -1)},"answers":{\n${lines.join(',\n')}\n}}\n`)
