// @ts-check
// What the page says about the state of the cluster, and where its advice leads.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { body, go, load, main } from './browser.mjs'
import { replay } from './recordings.mjs'
import { offers, press, row } from './user.mjs'

for (const [state, tone, pulse, ...buttons] of [
  ['healthy', 'good', 'Healthy'],
  ['dead-node', 'warn', '1 problem', 'What to do…'],
  ['failed-disk', 'warn', '1 problem', 'Replace the disk of node2…'],
  ['no-quorum', 'bad', 'Act now', 'What to do…'],
]) {
  test(`${state}: the overview has the leader's headline, with its tone and its next step`, async () => {
    const { problems, safety } = (await replay(state))['GET /v1/status'].body
    const verdict = main.querySelector('.verdict')

    assert.equal(verdict.querySelector('h1').textContent, (problems?.[0] ?? safety).text)
    assert.deepEqual([verdict.className, body.querySelector('.pulse').textContent, ...offers(verdict)], [`verdict ${tone}`, pulse, ...buttons])
  })
}

test('"What to do…" shows all steps of the warning, with their commands', async () => {
  const { problems } = (await replay('dead-node'))['GET /v1/status'].body
  /** @type {import('../api_types.js').ManualStep[]} */
  const steps = problems[0].cause.guidance.steps
  await press('What to do…')

  assert.deepEqual(main.querySelectorAll('.byhand li').map(e => e.firstChild.textContent), steps.map(step => step.text))
  assert.deepEqual(main.querySelectorAll('.byhand code').map(e => e.textContent), steps.flatMap(step => step.commands ?? []))
})

test('a resync shows on the overview, in the list of volumes and among the tasks', async () => {
  await replay('resync')
  assert.match(main.querySelector('[data-key=resyncs]').textContent, /vm1node2/)

  await go('#/volumes')
  assert.match(row('vm1').textContent, /degraded: 1 of 2 in sync/)

  await go('#/tasks')
  assert.ok(main.querySelectorAll('tbody tr').some(e => e.textContent.includes('vm1') && e.querySelector('progress')), main.textContent)
})

/** @type {(message: string) => Promise<string[]>} returns the names and addresses of the links in a message */
async function linksIn(message) {
  const [{ h }, { sentence }] = [await load('dom.js'), await load('parts.js')]

  return h('p', {}, sentence(message)).querySelectorAll('a').map((/** @type {any} */ a) => `${a.textContent} ${a.href}`)
}

test('a message that names a command links to the place that does the same', async () => {
  await replay('healthy')

  for (const [message, links] of Object.entries({
    'add one: pmsapp pool add PATH --node node2': ['Add a disk #/repairs/add-disk'],
    'delete volumes (pmsapp pool list shows them); or pmsapp cluster space --over-subscription 2':
      ['Nodes and pools #/nodes', 'Space #/settings?tab=space'],
    'pmsapp snapshot unexport vm1 monday first': ['vm1 #/volumes/vm1?tab=snapshots'],
    'run pmsapp volume replica add documents': ['documents #/shares/documents'],
    'erase it by pmsapp pool format /dev/sdb --wipe': [],
    'is pmsapp running there?': [],
  })) {
    assert.deepEqual(await linksIn(message), links, message)
  }

  await replay('healthy', 'operator')
  assert.deepEqual(await linksIn('pmsapp pool add PATH, or pmsapp user rules'), [], 'expected no link to what only admins may do')
})

test('each command has a place, or needs a shell', async () => {
  const shellOnly = new RegExp('^(admin|audit|check|connector|csi|demo|files|init|join|serve|setup|site|unlock|backup (browse|delete-gone)|' +
    'cluster (wait|certificate)|disk (examine|announce)|node (linger|restart)|pool (extract|format|inspect|leftover|repair)|' +
    'second-factor remove|share (accept-files|disable|reset-clock|uncertain-files)|snapshot read|volume take-kept-blocks)\\b')

  await replay('healthy')
  const { placeOf } = await load('guide_links.js')
  const { places } = await load('search_places.js')
  const { guides } = await load('maintenance_view.js')
  const addresses = [...places.map((/** @type {{href: string}} */ p) => p.href), ...[...guides.keys()].map(name => `#/repairs/${name}`)]

  const all = readFileSync(new URL('../../../docs/CLI.md', import.meta.url), 'utf8').match(/(?<=^#+ pmsapp ).*/gm) ?? []
  const commands = [...all].filter(command => !all.some(other => other.startsWith(`${command} `)))
  assert.ok(commands.length > 150, `expected all commands, got ${commands}`)

  assert.deepEqual(commands.filter(command => addresses.includes(placeOf(command.split(' '))?.href) === shellOnly.test(command)), [],
    'expected each of these commands either in guide_links.js, or in shellOnly')
})
