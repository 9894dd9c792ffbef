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

/**
 * A form that begins with a list, or with a value beside further fields, needs `editing` of form.js, and a case in
 * edits.test.mjs. These are the exceptions, by the beginnings of their keys.
 */
const exceptions = Object.values({
  'it makes something new, so its values are proposals': ['access', 'add-homes', 'add-host', 'back-guest', 'back-up', 'clone', 'create',
    'export', 'file-name', 'point-clone', 'pool-node1', 'receiver', 'replace-pool', 'repository', 'restore', 'rules', 'schedule',
    'snapshot-new', 'standby-pair', 'upload', 'user'],
  'it sets one value, which its user has to choose': ['heartbeat', 'quota', 'role', 'size'],
  'its call takes only the changes': ['host-timeouts'],
}).flat()

/** @param {any} form */
function mayUndoOthers({ fields, rereads, dataset }) {
  const inputs = fields.filter((/** @type {any} */ x) => x.type !== 'note')
  const hasSeveral = inputs.length > 1 || ['lines', 'ticks'].includes(inputs[0]?.type)
  const isException = exceptions.some(key => `${dataset.keep}-`.startsWith(`${key}-`))

  return hasSeveral && inputs.some((/** @type {any} */ x) => x.value !== undefined) && !rereads && !isException
}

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

      await t.test('each form that edits something keeps what another admin changes meanwhile', () => {
        assert.deepEqual([...new Set(tour.forms.filter(x => mayUndoOthers(x.form)).map(x => x.form.dataset.keep))], [])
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
