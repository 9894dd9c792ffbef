// @ts-check
// What each role is offered. tour.test.mjs checks that none is offered a call that it may not make.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { body, elapse, go, main, refresh } from './browser.mjs'
import { replay } from './recordings.mjs'
import { offers, row } from './user.mjs'

/** @param {string} schedule */
const endings = schedule => offers(row(schedule)).filter(text => /Pause|Resume|Delete/.test(text))

test('only those who may delete for good can end the backups or the locks of a schedule', async () => {
  const both = ['Pause…', 'Delete…']

  await replay('healthy')
  await go('#/protection')
  assert.deepEqual(endings('nightly'), both)

  const answers = await replay('healthy', 'operator')
  const daily = answers['GET /v1/schedules'].body.find((/** @type {{name: string}} */ x) => x.name === 'daily')
  await go('#/protection')
  assert.deepEqual([endings('daily'), endings('nightly')], [both, []])

  Object.assign(daily, { lock_days: 7, paused: true })
  await refresh()
  assert.deepEqual(endings('daily'), ['Resume…'])

  answers['GET /v1/rules'].body.delete_for_good = 'operators'
  await elapse(60_000)
  await refresh()
  assert.deepEqual(endings('nightly'), both)
})

test('the roles get their actions on the page of a volume and of the nodes', async () => {
  const actions = ['Set up a host…', 'Resize…', 'Rebalance…', 'Shut down cluster…']

  for (const [role, count] of Object.entries({ 'read-only': 1, 'operator': 3, 'admin': 4 })) {
    await replay('healthy', role)

    await go('#/volumes/vm1')
    const all = offers()
    await go('#/nodes')
    all.push(...offers())

    assert.deepEqual(actions.filter(text => all.includes(text)), actions.slice(0, count), role)
  }
})

test('a guide shows its steps to a role that may not follow it, but no form', async () => {
  await replay('healthy', 'operator')
  await go('#/repairs/maintenance?node=node1')

  assert.match(main.textContent, /These steps need the role admin\..*Begin the maintenance of node1/)
  assert.equal(main.querySelector('form'), null)
})

test('a changed role reaches the open page', async () => {
  const answers = await replay('healthy', 'operator')
  await go('#/volumes/vm1')

  for (const role of ['read-only', 'operator']) {
    answers['operator: GET /v1/login'].body = { name: 'user the-operator', role }
    await elapse(10_000)
    await refresh()

    assert.equal(body.querySelector('.who').textContent, `the-operator ${role}`)
    assert.equal(offers().includes('Resize…'), role === 'operator')
  }
})
