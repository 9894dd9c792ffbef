// @ts-check
// The answers that real clusters have given to the page. TestRecordAnswers in systemtest/web writes them.
import { readdirSync, readFileSync } from 'node:fs'
import { connect } from './browser.mjs'

/** @import { Answer, Request } from './browser.mjs' */

/**
 * @typedef {object} Recording
 * @property {string} time
 * @property {string[]} roles  that have made the tour
 * @property {string} followed  the pattern of the links that they have followed
 * @property {Record<string, Answer>} answers  by keyOf. A key that begins with a role has an answer for that role alone.
 */

export const recordCommand = 'go test ./systemtest/web -run TestRecordAnswers -record'

const directory = new URL('recordings/', import.meta.url)

export const states = readdirSync(directory).map(file => file.replace('.json', ''))

/** @param {string} state */
export const fileOf = state => new URL(`${state}.json`, directory)

/** @type {(state: string) => Recording} */
export const recordingOf = state => JSON.parse(readFileSync(fileOf(state), 'utf8'))

/** @param {Request} request */
export const keyOf = ({ method, path, body }) => [method, path, JSON.stringify(body)].filter(Boolean).join(' ')

/** unrecorded has the requests that a recording had no answer for. */
export const unrecorded = /** @type {string[]} */ ([])

/** refusedForRole has the requests that the user's role was not allowed to make. */
export const refusedForRole = /** @type {string[]} */ ([])

/**
 * replay shows the page of a recorded cluster to a role. It returns the answers, which a test may change.
 * @type {(state: string, role?: string) => Promise<Record<string, Answer>>}
 */
export async function replay(state, role = 'admin') {
  const { time, answers } = recordingOf(state)

  await connect(request => {
    const key = keyOf(request)
    const answer = answers[`${role}: ${key}`] ?? answers[key]

    if (!answer) unrecorded.push(key)
    if (answer?.status === 403) refusedForRole.push(key)

    return answer ?? { status: 404, body: { error: { message: `${key} is not recorded` } } }
  }, time)

  return answers
}
