// @ts-check
// A guide is at the right step for the state of the cluster and the choices in its address, and that step sends the right
// change.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { address, go, load, main, refresh } from './browser.mjs'
import { replay } from './recordings.mjs'
import { commandOf, fill, offers, press, submit } from './user.mjs'

const currentStep = () => main.querySelector('[aria-current=step] h2')?.textContent ?? 'the end'

/** @type {(state: string, guide: string) => Promise<any>} returns the status, which a test may change */
async function open(state, guide) {
  const answers = await replay(state)
  await go(`#/repairs/${guide}`)

  return answers['GET /v1/status'].body
}

for (const [state, guide, step] of [
  ['healthy', 'add-disk', 'Choose the node'],
  ['healthy', 'add-disk?node=node1', 'Pick the disk'],
  ['healthy', 'add-disk?node=gone', 'Choose the node'],
  ['healthy', 'add-node', 'Let the machine join'],
  ['healthy', 'add-node?had=node1,node2', 'the end'],
  ['healthy', 'maintenance?node=node1', 'Begin the maintenance of node1'],
  ['healthy', 'maintenance?node=node1&ended=node1', 'the end'],
  ['healthy', 'restart-all?order=node2,node1&ended=node2', 'Begin the maintenance of node1'],
  ['healthy', 'remove-node?node=node1', 'Evacuate its replicas'],
  ['healthy', 'move-replica?volume=vm1', 'Choose the replica'],
  ['healthy', 'move-replica?volume=vm1&from=node1', 'Choose the destination'],
  ['healthy', 'sheet?repository=usb', 'Print the recovery sheet'],
  ['healthy', 'restore-all?repository=usb', 'Review and start the restore'],
  ['healthy', 'upgrade', 'the end'],
  ['healthy', 'go-alone', 'the end'],
  ['healthy', 'warning?kind=node-away&name=node2', 'the end'],
  ['dead-node', 'warning?kind=node-away&name=node2', 'Fix the cause'],
  ['dead-node', 'replace-node?node=node2', 'Let the new machine join'],
  ['dead-node', 'remove-node?node=node2', 'Remove it from the cluster'],
  ['resync', 'warning?kind=node-away&name=node2', 'the end'],
  ['no-quorum', 'go-alone', 'Force quorum'],
  ['no-quorum', 'meet', 'Enter the new addresses'],
  ['no-quorum', 'warning?kind=pool-full&name=x', 'Wait for a leader'],
  ['primary', 'standby-move', 'Shut the guests down, and demote this site'],
  ['standby', 'standby-move', 'Demote the other site, and promote this one'],
  ['standby', 'standby-failover', 'Choose the recovery point'],
]) {
  test(`${state}: the guide ${guide} is at "${step}"`, async () => {
    await open(state, guide)
    assert.equal(currentStep(), step)
  })
}

test('each guide can be shown in each state, without any choice', async () => {
  for (const state of ['empty', 'healthy', 'dead-node', 'failed-disk', 'no-quorum', 'standby']) {
    await replay(state)

    for (const name of (await load('maintenance_view.js')).guides.keys()) {
      await go(`#/repairs/${name}`)
      assert.ok(main.querySelector('.guide'), `${state}, ${name}: ${main.textContent}`)
    }
  }
})

test('a rolling restart takes the leader last, and keeps that order', async () => {
  const { leader } = await open('healthy', 'restart-all')

  assert.match(decodeURIComponent(address()), new RegExp(`order=node\\d,${leader}$`))
})

test('the maintenance can be ended only when the node has all its data again', async () => {
  const status = await open('healthy', 'maintenance?node=node2')
  assert.deepEqual(await submit(main.querySelector('form')), [{ method: 'POST', path: '/v1/nodes/node2/maintenance', body: {} }])

  status.maintenance = { node: 'node2', text: 'node2 is in maintenance.', whole: false }
  await refresh()
  assert.equal(currentStep(), 'Restart the machine of node2')

  status.maintenance.whole = true
  await refresh()
  assert.equal(currentStep(), 'End the maintenance of node2')
})

test('the headline of a failed disk leads to its replacement', async () => {
  const { nodes } = (await replay('failed-disk'))['GET /v1/status'].body
  await press('Replace the disk of node2…', main.querySelector('.verdict'))
  assert.equal(currentStep(), 'Put in the new disk, and pick it')

  const form = main.querySelector('form')
  fill(form, { disk: 'typed', by: '/srv/new' })
  const [{ path, body }] = await submit(form)

  assert.deepEqual([path, body.by], ['/v1/nodes/node2/replace-pool', '/srv/new'])
  assert.ok([nodes[1].pools[0].id, nodes[1].pools[0].path].includes(body.pool), `got the pool ${body.pool}`)
  assert.match(commandOf(form), /^pmsapp pool replace node2 \S+ \/srv\/new/)
})

test('a node is removed only after its name was typed', async () => {
  await open('dead-node', 'remove-node?node=node2')
  const form = main.querySelector('form')
  assert.deepEqual(await submit(form), [])

  fill(form, { confirm: 'node2' })
  const [{ method, path }] = await submit(form)
  assert.match(`${method} ${path}`, /^DELETE \/v1\/nodes\/node2\b/)
})

test('a guide that was opened from another one links back to that, with its choices', async () => {
  const back = () => main.querySelector('.back')

  await open('healthy', 'move-replica?volume=vm1&from=node1')
  await press('Add a disk…')
  assert.deepEqual([back().textContent, back().href], ['Move a volume', '#/repairs/move-replica?volume=vm1&from=node1'])

  await go('#/repairs/add-disk?node=node2')
  await press('Move a volume')
  assert.equal(back().textContent, 'Maintenance')

  await go('#/nodes')
  await go('#/repairs/add-disk')
  assert.equal(back().textContent, 'Nodes and pools')
})

test('each kind of recovery sheet can be downloaded', async () => {
  const { lines } = (await replay('healthy'))['GET /v1/repositories/usb/sheet'].body
  await go('#/repairs/sheet?repository=usb')
  assert.equal(decodeURIComponent(main.querySelector('a[download]').href), `data:text/plain;charset=utf-8,${lines.join('\n')}\n`)

  const [, buttons] = (await load('encryption_sheet.js')).printableSheet({ id: '7', lines }, () => {})
  assert.deepEqual(offers(buttons), ['Print', 'Download the sheet', 'I have the sheet'])
})
