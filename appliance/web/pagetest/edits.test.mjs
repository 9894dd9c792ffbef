// @ts-check
// A form that is open undoes nothing that another admin changes meanwhile.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { elapse, go, intercept, settle } from './browser.mjs'
import { replay } from './recordings.mjs'
import { dialog, field, fill, press, row, submit } from './user.mjs'

/** @import { Element } from './dom.mjs' */

/**
 * @typedef {object} Case
 * @property {string} [state]  of the recording
 * @property {[string, string, string?]} opened  the address, the button, and its row
 * @property {string} answer  the path of the answer that the other admin changes
 * @property {(body: any) => any} find  returns the edited thing in that answer
 * @property {object} [before]  what it has when the form opens, unlike in the recording
 * @property {object} meanwhile
 * @property {Record<string, string | boolean>} typed
 * @property {object} sent  a part of the request
 */

const [own, other, third] = ['host', 'other', 'third'].map(name => `iqn.2026-11.test:${name}`)

/** @type {(body: any) => any} */
const whole = body => body

/** @type {(all: any[]) => any} */
const first = all => all[0]

/** @type {(status: any) => any} */
const exportOfVM1 = status => status.volumes.find((/** @type {{name: string}} */ v) => v.name === 'vm1').lun

/** @type {Case[]} */
const cases = [
  { opened: ['#/volumes/vm1', 'Change access…'], answer: '/v1/status', find: exportOfVM1,
    meanwhile: { hosts: ['esx1', 'esx3'] }, typed: { read_only: true }, sent: { hosts: ['esx1', 'esx3'], read_only: true } },
  { opened: ['#/hosts', 'Initiators and CHAP…', 'esx1'], answer: '/v1/hosts', find: first,
    meanwhile: { iqns: [own, other] }, typed: { iqns: third }, sent: { iqns: [other, third] } },
  { opened: ['#/hosts', 'Addresses…', 'esx1'], answer: '/v1/hosts', find: first,
    meanwhile: { addresses: ['192.0.2.1'] }, typed: { addresses: '127.0.0.0/8\n192.0.2.2' }, sent: { addresses: ['192.0.2.1', '192.0.2.2'] } },
  { opened: ['#/settings', 'Change…', 'chat'], answer: '/v1/notify', find: first,
    meanwhile: { least: 'info' }, typed: { weekly: true }, sent: { least: 'info', weekly: true } },
  { opened: ['#/backups/usb', 'Change the settings…'], answer: '/v1/status', find: status => status.backups.repositories[0],
    meanwhile: { limit: 2 ** 20 }, typed: { verify_data: '5' }, sent: { limit: 2 ** 20, verify_data: 5 } },
  { opened: ['#/schedules/daily', 'Change the schedule…'], answer: '/v1/schedules', find: first,
    meanwhile: { keep_daily: 30, volumes: ['vm1'] }, typed: { keep_last: '2' }, sent: { keep_daily: 30, volumes: ['vm1'], keep_last: 2 } },
  { opened: ['#/settings?tab=users', 'Change what they may do…'], answer: '/v1/rules', find: whole,
    before: { delete_for_good: 'operators' }, meanwhile: { delete_for_good: 'admins' },
    typed: { lock_days: '7' }, sent: { delete_for_good: 'admins', lock_days: 7 } },
  { opened: ['#/shares/documents', 'Owner of the top folder…'], answer: '/v1/shares', find: first,
    meanwhile: { owner: '7:7' }, typed: { mode: '750' }, sent: { owner: '7:7', mode: '750' } },
  { opened: ['#/volumes/vm1?tab=snapshots', 'Change…', 'monday'], answer: '/v1/volumes/vm1/snapshots', find: first,
    meanwhile: { note: 'needed' }, typed: { expire: '0' }, sent: { note: 'needed', expire_seconds: 0 } },
  { opened: ['#/settings?tab=space', 'Change the settings for space…'], answer: '/v1/space', find: whole,
    meanwhile: { from: 'cluster', over_subscription: 5 }, typed: {}, sent: { over_subscription: 5 } },
  { opened: ['#/settings?tab=users', 'Limits…', 'prometheus'], answer: '/v1/access', find: first,
    before: { role: 'plugin', prefix: 'k8s-' }, meanwhile: { hosts: ['esx1'] }, typed: { quota: '1G' }, sent: { hosts: ['esx1'], quota: 2 ** 30 } },
  { opened: ['#/nodes?tab=power', 'Set the UPS of all nodes…'], answer: '/v1/ups', find: first,
    before: { name: 'ups@a', feeds: 'cluster' }, meanwhile: { name: 'ups@b' }, typed: { wait_seconds: '5' }, sent: { name: 'ups@b', wait_seconds: 5 } },
  { opened: ['#/nodes?tab=catalog-backups', 'Copy the backups…'], answer: '/v1/catalog/copies', find: copies => copies.nodes[0],
    meanwhile: { directory: '/mnt/nas' }, typed: { url: 'https://nas.test/' }, sent: { directory: '/mnt/nas', url: 'https://nas.test/' } },
  { opened: ['#/nodes?tab=network', 'Set the virtual address…'], answer: '/v1/virtual-address', find: whole,
    meanwhile: { address: '192.0.2.9' }, typed: { choose: true, interface0: 'eth1' }, sent: { address: '192.0.2.9', interfaces: { node1: 'eth1' } } },
  { state: 'standby', opened: ['#/standby', 'Speed limit, addresses and retention…'], answer: '/v1/status', find: status => status.standby,
    meanwhile: { keep: { daily: 60 } }, typed: { limit: '1M' },
    sent: { limit: 2 ** 20, keep: { last: 0, hourly: 0, daily: 60, weekly: 0, monthly: 0, yearly: 0 } } },
]

/**
 * editBeside opens a form, lets the other admin make a change, and types the user's own.
 * @type {(c: Omit<Case, 'sent'>) => Promise<Element>}
 */
async function editBeside({ state = 'healthy', opened: [href, button, rowName], answer, find, before, meanwhile, typed }) {
  const edited = find((await replay(state))[`GET ${answer}`].body)
  Object.assign(edited, before)

  await go(href)
  await press(button, rowName ? row(rowName) : undefined)
  const form = dialog().querySelector('form')

  Object.assign(edited, meanwhile)
  fill(form, typed)

  return form
}

for (const c of cases) {
  test(`"${c.opened[1]}" at ${c.opened[0]} keeps what another admin has changed`, async () => {
    const [request] = await submit(await editBeside(c))

    assert.deepEqual(Object.fromEntries(Object.keys(c.sent).map(key => [key, request?.body[key]])), c.sent)
  })
}

test('a change that no longer fits is not sent, and the form says why', async () => {
  const form = await editBeside({ opened: ['#/volumes/vm1', 'Change access…'], answer: '/v1/status', find: exportOfVM1,
    meanwhile: { hosts: undefined, initiators: [] }, typed: { initiators: other } })

  assert.deepEqual(await submit(form), [])
  assert.match(form.textContent, /Somebody else has changed this/)
})

/** @type {Record<string, Omit<Case, 'sent'>>} */
const conflicts = {
  'an export that was ended': { opened: ['#/volumes/vm1', 'Change access…'], answer: '/v1/status',
    find: status => status.volumes.find((/** @type {{name: string}} */ v) => v.name === 'vm1'), meanwhile: { lun: undefined }, typed: { read_only: true } },
  'a list that two admins have emptied together': { opened: ['#/hosts', 'Addresses…', 'esx1'], answer: '/v1/hosts', find: first,
    before: { addresses: ['192.0.2.1', '192.0.2.2'] }, meanwhile: { addresses: ['192.0.2.2'] }, typed: { addresses: '192.0.2.1' } },
  'a new server for the backups of the catalog': { opened: ['#/nodes?tab=catalog-backups', 'Copy the backups…'], answer: '/v1/catalog/copies',
    find: copies => copies.nodes[0], meanwhile: { server: 'https://nas.test/' }, typed: { directory: '/mnt/nas' } },
}

for (const [name, c] of Object.entries(conflicts)) {
  test(`an open form does not overrule ${name}`, async () => {
    const form = await editBeside(c)

    assert.deepEqual(await submit(form), [])
    assert.match(form.textContent, /Somebody else has changed this/)
  })
}

test('an entry of a list that was sent once is removed when the user takes it back', async () => {
  const form = await editBeside({ opened: ['#/hosts', 'Initiators and CHAP…', 'esx1'], answer: '/v1/hosts', find: first,
    meanwhile: { iqns: [own, other] }, typed: { iqns: `${own}\n${other}` } })
  await submit(form)

  fill(form, { iqns: own })
  assert.deepEqual((await submit(form))[0].body.iqns, [own])
})

test('an edit waits while the cluster elects a leader', async () => {
  const hosts = (await replay('healthy'))['GET /v1/hosts']
  await go('#/hosts')
  await press('Addresses…', row('esx1'))

  const sent = await intercept(async () => {
    hosts.status = 503
    dialog().querySelector('form').dispatchEvent({ type: 'submit' })
    await settle()

    hosts.status = 200
    await elapse(1000)
  })

  assert.deepEqual(sent.map(request => request.path), ['/v1/hosts/esx1/addresses'])
})

test('a value that was sent once is sent again when the user takes it back', async () => {
  const c = { opened: /** @type {Case['opened']} */ (['#/settings', 'Change…', 'chat']), answer: '/v1/notify', find: first }
  const form = await editBeside({ ...c, meanwhile: { weekly: true }, typed: { weekly: true } })
  await submit(form)

  fill(form, { weekly: false })
  assert.equal((await submit(form))[0].body.weekly, undefined)
})

test('each way to let a second host write to a volume gives the same advice', async () => {
  const advice = /only with a cluster file system/

  /** @type {(within: Element) => string} */
  const shownText = within => within.querySelectorAll('p').filter(p => !p.closest('[hidden]')).map(p => p.textContent).join()

  /** @type {[string, string, Record<string, string>][]} */
  const ways = [
    ['#/volumes', 'Create a volume…', { access: 'some', initiators: `${other}\n${third}` }],
    ['#/volumes/vm2', 'Export…', { hosts: 'esx1', initiators: other }],
    ['#/volumes/vm2', 'Export…', { access: 'all' }],
    ['#/volumes/vm1', 'Change access…', {}],
    ['#/volumes/vm1', 'Copy…', { hosts: 'same' }],
  ]
  for (const [href, button, typed] of ways) {
    await replay('healthy')
    await go(href)
    await press(button)
    fill(dialog().querySelector('form'), typed)

    assert.match(shownText(dialog()), advice, `${button} with ${JSON.stringify(typed)}`)
  }

  await replay('healthy')
  await go('#/volumes/vm2')
  await press('Export…')
  fill(dialog().querySelector('form'), { hosts: 'esx1' })
  assert.doesNotMatch(shownText(dialog()), advice, 'one host')
})

test('a taken name is answered at its field, without a command', async () => {
  await replay('healthy')
  await go('#/volumes/vm1')
  await press('Rename…')
  const form = dialog().querySelector('form')

  await submit(form, { message: 'there is a volume vm2', hint: 'give it another name with --as', reason: 'name-taken', field: 'name' })

  assert.equal(field(form, 'name-wrong').textContent, 'There is a volume vm2. Type another name here.')
})
