// @ts-check
// The recordings are still what a cluster would answer, as far as the types of the API can tell.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faultsOfAnswer, faultsOfRequest } from './openapi.mjs'
import { recordCommand, recordingOf, states } from './recordings.mjs'

for (const state of states) {
  test(`the recording ${state} has the types of the API`, () => {
    const faults = Object.entries(recordingOf(state).answers).flatMap(([key, answer]) => {
      const [method, path, ...body] = key.replace(/^[a-z-]+: /, '').split(' ')
      const request = { method, path, body: body.length ? JSON.parse(body.join(' ')) : undefined }

      return [...faultsOfRequest(request), ...faultsOfAnswer(request, answer)]
    })

    assert.deepEqual([...new Set(faults)], [], `the API has changed; adapt the page, and record again: ${recordCommand}`)
  })
}

test('a field that was removed, added or given another type is noticed', () => {
  const request = { method: 'GET', path: '/v1/login' }
  const faultsOf = (/** @type {object} */ body) => faultsOfAnswer(request, { status: 200, body }).join()

  assert.equal(faultsOf({ name: 'anna', role: 'admin' }), '')
  assert.match(faultsOf({ name: 'anna', role: 'admin', rank: 1 }), /rank is unknown/)
  assert.match(faultsOf({ name: 'anna' }), /role is missing/)
  assert.match(faultsOf({ name: 7, role: 'admin' }), /name is 7, want string/)
})
