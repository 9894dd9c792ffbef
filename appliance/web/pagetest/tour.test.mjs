// @ts-check
// What must hold for each view, dialog and form, in each recorded state and for each role.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errors } from './browser.mjs'
import { faultsOfRequest, operationOf } from './openapi.mjs'
import { recordCommand, recordingOf, refusedForRole, replay, states, unrecorded } from './recordings.mjs'
import { makeTour } from './tour.mjs'

/** @import { Tour } from './tour.mjs' */

const ranks = ['read-only', 'operator', 'admin']

/** gap matches what shows that a fact was missing, or that a link has led nowhere. */
const gap = /.{0,40}(undefined|NaN|\[object|(?<!\/)\bnull\b|Invalid Date|Loading …|There is no (such|\w+ with this name)).{0,40}/

/** @param {Tour} tour */
const gapsIn = ({ views, dialogs, forms }) => [
  ...views.map(x => [x.address, x.text]), ...dialogs.map(x => [x.place, x.text]), ...forms.map(x => [x.place, x.command]),
].flatMap(([place, text]) => gap.test(text) ? [`${place}: ${gap.exec(text)?.[0]}`] : [])

for (const state of states) {
  const { roles, followed } = recordingOf(state)

  for (const role of roles) {
    test(`${state}, as ${role}`, async t => {
      await replay(state, role)

      const tour = await makeTour(new RegExp(followed))
      const changes = tour.forms.flatMap(({ place, changes }) => changes.map(change => ({ place, change })))

      await t.test('the tour gets everywhere', () => {
        assert.deepEqual(unrecorded.splice(0), [], `the page makes new requests; record again: ${recordCommand}`)
        assert.ok(tour.views.length > 5 && changes.length > 0, `got only ${tour.views.length} views and ${changes.length} changes`)
      })

      await t.test('no view throws', () => assert.deepEqual(errors.splice(0), []))
      await t.test('no text has a gap', () => assert.deepEqual(gapsIn(tour), []))
      await t.test('each button opens its dialog', () => assert.deepEqual(tour.dialogs.filter(x => !x.text), []))

      await t.test('each form sends a request that the API takes', () => {
        assert.deepEqual(changes.flatMap(({ place, change }) => faultsOfRequest(change).map(fault => `${place}: ${fault}`)), [])
      })

      await t.test('each form shows its command', () => {
        assert.deepEqual(tour.forms.filter(x => x.changes.length && !/\b(pmsapp|cp) /.test(x.command)), [])
      })

      await t.test('the role is offered nothing that it may not do', () => {
        assert.deepEqual(refusedForRole.splice(0), [])
        assert.deepEqual(changes.filter(({ change }) => ranks.indexOf(operationOf(change)?.['x-role']) > ranks.indexOf(role)), [])
      })
    })
  }
}
