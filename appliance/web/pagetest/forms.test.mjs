// @ts-check
// What a form sends for what was typed, and how dialogs behave.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { body, go, intercept, load, settle } from './browser.mjs'
import { replay } from './recordings.mjs'
import { commandOf, dialog, field, fill, offers, press, row, submit } from './user.mjs'

/** @import { Element } from './dom.mjs' */

/** @type {(href: string, button: string, rowName?: string) => Promise<Element>} */
async function openForm(href, button, rowName) {
  await go(href)
  await press(button, rowName ? row(rowName) : undefined)

  return dialog().querySelector('form')
}

/** @type {[string, string, Record<string, string | boolean>, string, object, string][]} */
const cases = [
  ['#/volumes', 'Create a volume…', { name: 'db', size: '1,5 G', access: 'none' },
    '/v1/volumes', { name: 'db', size: 1.5 * 2 ** 30, replicas: 2 }, "pmsapp volume create db --size 1,5G --replicas 2"],
  ['#/shares', 'Create a share…', { name: 'iso', size: '1T', replicas: '1' },
    '/v1/shares', { name: 'iso', size: 2 ** 40, replicas: 1 }, 'pmsapp share create iso --size 1T --replicas 1 --for hypervisors'],
  ['#/volumes/vm1', 'Resize…', { size: '64M' },
    '/v1/volumes/vm1/size', { size: 64 * 2 ** 20 }, 'pmsapp volume resize vm1 64M'],
  ['#/volumes/vm1', 'Snapshot…', { name: 'before', expire: '7', note: "Anna's" },
    '/v1/snapshots', { volumes: ['vm1'], name: 'before', expire_seconds: 7 * 86400, note: "Anna's" },
    "pmsapp snapshot create vm1 --name before --expire 7d --note 'Anna'\\''s'"],
  ['#/hosts', 'Add a host…', { name: 'pve1', iqns: '## generated\nInitiatorName=iqn.1993-08.org.debian:01:a\n', addresses: '192.0.2.7' },
    '/v1/hosts', { name: 'pve1', iqns: ['iqn.1993-08.org.debian:01:a'], addresses: ['192.0.2.7'] },
    'pmsapp host add pve1 --iqn iqn.1993-08.org.debian:01:a --address 192.0.2.7'],
  ['#/settings?tab=failover', 'Set timeouts for one host…', { 'host': 'esx1', 'hosts.login_timeout': '30s' },
    '/v1/tunables', { host: 'esx1', set: { 'hosts.login_timeout': '30s' }, reset: [] },
    'pmsapp tune set hosts.login_timeout=30s --host esx1'],
  ['#/settings?tab=failover', 'Change…', { 'hosts.login_timeout': '' },
    '/v1/tunables', { host: 'esx2', set: {}, reset: ['hosts.login_timeout'] }, 'pmsapp tune reset hosts.login_timeout --host esx2'],
]

for (const [href, button, values, path, sent, command] of cases) {
  test(`"${button}" at ${href} sends what was typed, and shows its command`, async () => {
    await replay('healthy')
    const form = await openForm(href, button)
    fill(form, values)

    assert.deepEqual(await submit(form), [{ method: 'POST', path, body: sent }])
    assert.equal(commandOf(form), command)
  })
}

test('a value that cannot be right is explained at its field, and nothing is sent', async () => {
  await replay('healthy')
  const form = await openForm('#/volumes/vm1', 'Resize…')

  for (const [size, reason] of Object.entries({ '100': /with a unit/, '2,000 GB': /ambiguous/, '16M': /only become larger/, '65T': /largest/ })) {
    fill(form, { size })
    assert.deepEqual(await submit(form), [])
    assert.match(field(form, 'size-wrong').textContent, reason)
  }
})

test('a refused size names only the limit of the cluster, and then offers over-subscription', async () => {
  await replay('healthy')
  const form = await openForm('#/volumes/vm1', 'Resize…')
  assert.ok(field(form, 'over').closest('[hidden]'))

  fill(form, { size: '60T' })
  await submit(form, { message: 'the pools are too small', hint: 'make it at most 5G large', reason: 'over-subscribed', field: 'size' })
  assert.equal(field(form, 'size-wrong').textContent, 'The pools are too small. Make it at most 5G large.')

  fill(form, { over: true })
  assert.equal((await submit(form))[0].body.over_subscribe, true)
})

test('no form offers more replicas than there are storage nodes', async () => {
  for (const [state, most] of Object.entries({ healthy: 2, standby: 1 })) {
    const answers = await replay(state)
    answers['GET /v1/shares'] ??= { status: 200, body: [] }

    for (const [href, button] of [['#/volumes', 'Create a volume…'], ['#/shares', 'Create a share…']]) {
      const replicas = field(await openForm(href, button), 'replicas')
      assert.deepEqual([replicas.options.length, replicas.value], [most, String(most)], `${state}, ${button}`)
    }
  }
})

test('a new snapshot is locked only after a second press', async () => {
  await replay('healthy')
  const form = await openForm('#/volumes/vm1', 'Snapshot…')
  fill(form, { lock: '7' })
  assert.deepEqual(await submit(form), [])

  const [{ body: { locked_until: until } }] = await submit(form)
  assert.equal(Math.round((Date.parse(until) - Date.now()) / 3_600_000), 7 * 24)
  assert.ok(commandOf(form).includes(`--lock-until ${until}`), commandOf(form))
})

test('only a snapshot without a lock offers to be deleted', async () => {
  await replay('healthy')
  await go('#/volumes/vm1?tab=snapshots')

  assert.deepEqual(['night', 'locked'].map(name => offers(row(name)).includes('Delete…')), [true, false])
})

test('a snapshot that an earlier release has named ".." is deleted by its id', async () => {
  const answers = await replay('healthy')
  const snapshot = answers['GET /v1/volumes/vm1/snapshots'].body.find((/** @type {{name: string}} */ s) => s.name === 'night')
  snapshot.name = '..'

  const [{ method, path }] = await submit(await openForm('#/volumes/vm1?tab=snapshots', 'Delete…', '..'))
  assert.equal(`${method} ${path}`, `DELETE /v1/volumes/vm1/snapshots/${snapshot.id}`)
})

test('a path that a browser would shorten to that of another call is not sent', async () => {
  const { change, path } = await load('api.js')

  for (const name of ['.', '..']) {
    assert.deepEqual(await intercept(() => assert.rejects(change('POST', path('schedules', name, 'run')), /cannot send/)), [])
  }

  assert.equal((await intercept(() => void change('POST', path('schedules', '...', 'run')).catch(() => {}))).length, 1)
})

test('the scripts of a volume and of its snapshot have a chooser for the host', async () => {
  const { scriptHosts } = await load('access.js')
  const hosts = () => body.querySelector('#script-host')?.options.map(option => option.textContent)

  await replay('healthy')
  await openForm('#/volumes/vm1', 'Set up a host…')
  assert.deepEqual(hosts(), ['esx1', 'esx2'])

  await openForm('#/volumes/vm1?tab=snapshots', 'Show export…', 'monday')
  assert.deepEqual(hosts(), ['esx1', 'esx2'])

  assert.deepEqual([['a'], ['a', 'b']].map(initiators => scriptHosts({ lun: { initiators } })), [[], ['', 'a', 'b']])
})

test('Back closes each kind of dialog', async () => {
  await replay('healthy')

  for (const button of ['Resize…', 'Scrub…', 'Set up a host…']) {
    await openForm('#/volumes/vm1', button)
    await go('#/volumes')
    assert.equal(dialog()?.textContent, undefined, button)
  }
})

test('a notice stays if it is about the page that a change leads to', async () => {
  await replay('healthy')
  const { notice } = await load('form.js')

  location.hash = '#/volumes/vm1'
  notice('The volume cannot be filled yet', 'Add a disk.')
  await settle()

  assert.ok(dialog())
})
