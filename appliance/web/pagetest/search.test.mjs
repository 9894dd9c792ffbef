// @ts-check
// The search finds each page and action, by its own text and by the words of the manual.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { address, elapse, go, load, main, settle } from './browser.mjs'
import { operationOf } from './openapi.mjs'
import { recordingOf, replay } from './recordings.mjs'
import { makeTour } from './tour.mjs'
import { closeDialogs, dialog, offers } from './user.mjs'

/** @typedef {{title: string, detail?: string, kind?: string, open: () => void}} Entry */

await replay('healthy')
const { findEntries } = await load('search_entries.js')
const { places, tabsOfSubjects } = await load('search_places.js')

/** @type {(query: string) => Promise<Entry[]>} */
async function search(query) {
  findEntries(query) // It requests the hosts and the schedules.
  await settle()

  return Object.values(findEntries(query)).flat()
}

/** @param {string} text */
const plain = text => text.replace('…', '')

/** @type {(query: string) => Promise<string[]>} */
const titlesFor = async query => (await search(query)).map(entry => plain(entry.title))

test('each task of the manual is found by its heading and by the control that it names', async () => {
  const list = readFileSync(new URL('../testdata/tasks.txt', import.meta.url), 'utf8')
  const tasks = [...list.matchAll(/^[A-Z]+: (.*?) {2,}"(.+?)"/gm)]
  assert.ok(tasks.length > 80, `expected more than 80 tasks, got ${tasks.length}`)

  const faults = []
  for (const [, heading, control] of tasks) {
    const [byHeading, byControl] = [await titlesFor(heading), await titlesFor(control)]
    if (!byHeading.some(title => byControl.includes(title))) faults.push(`"${heading}" finds [${byHeading}], and "${control}" [${byControl}]`)
  }

  assert.deepEqual(faults, [], 'expected a common result; search_words.js and guide_keywords.js have the words')
})

/**
 * leadsTo tells whether a result opens a dialog or a guide, or a page that has a text as its title, a tab or a control.
 * @type {(result: Entry, text: string) => Promise<boolean>}
 */
async function leadsTo(result, text) {
  await go('#/')
  result.open()
  await settle()
  await elapse(100)

  const acts = !!dialog() || address().startsWith('#/repairs/')
  await closeDialogs()

  return acts || document.title.startsWith(text) || offers().some(offer => offer.startsWith(text))
}

for (const state of ['healthy', 'standby', 'primary']) {
  test(`${state}: each view, tab and action outside of the guides is found by its text`, async () => {
    await replay(state)
    const { views } = await makeTour(new RegExp(recordingOf(state).followed))
    const pages = views.filter(view => !view.address.startsWith('#/repairs/'))
    const texts = new Set([...(await load('views.js')).views.map((/** @type {string[]} */ view) => view[1]),
      ...pages.flatMap(view => [...view.tabs, ...view.actions])].map(plain))

    // The first tab is the page itself, and "What to do" belongs to a warning.
    const missing = texts.difference(new Set(['Summary', 'General', 'Contents', 'What to do']))
    for (const text of missing) {
      const query = text.replace(/ (for|of) node\d.*/, '')

      for (const result of await search(query)) {
        if (missing.has(text) && !result.kind && await leadsTo(result, text)) missing.delete(text)
      }
    }

    assert.deepEqual([...missing], [], 'expected these in search_places.js')
  })
}

test('each guide is found by its title', async () => {
  await replay('healthy')

  for (const [name, { title }] of (await load('maintenance_view.js')).guides) {
    if (name !== 'warning') assert.ok((await titlesFor(title)).includes(title), title)
  }
})

test('each place exists, its actions name calls, and its buttons open their dialogs', async () => {
  await replay('healthy')

  for (const { href, buttons = {} } of places) {
    await go(href)
    if (href.includes('?tab=') && !href.endsWith('classes')) assert.equal(main.querySelector('.tabs [aria-current]').href, href)

    for (const text of Object.keys(buttons)) {
      await go('#/')
      const [first] = await search(text)
      first.open()
      await settle()
      await elapse(100)

      assert.deepEqual([first.title, address(), !!dialog()], [`${text}…`, href, true])
      await closeDialogs()
    }
  }

  const calls = [...places, ...Object.values(tabsOfSubjects).flat()].flatMap(x => Object.values({ ...x.buttons, ...x.actions }))
  assert.deepEqual(calls.filter(call => !operationOf({ method: call.split(' ')[0], path: call.split(' ')[1] })), [])
})

for (const [query, title, detail] of [
  ['VM1', 'vm1', 'Volume'], ['node2', 'node2', 'Node'], ['resize vm1', 'Resize…', 'vm1'], ['grow documents', 'Resize…', 'documents'],
  ['clone vm1', 'Clone…', 'vm1'], ['roll back vm1', 'Roll back…', 'vm1'], ['quota', 'Set a quota…', 'documents'],
  ['chap esx2', 'Initiators and CHAP…', 'esx2'], ['chap', 'Initiators and CHAP…', 'esx1'], ['pause nightly', 'Pause…', 'nightly'],
  ['rebalance', 'Rebalance…', 'Nodes and pools'], ['noop', 'Failover'], ['login timeout', 'Failover'],
  ['replace disk', 'Replace a disk', 'Guide'], ['disk failed', 'Replace a disk', 'Guide'], ['a drive has died', 'Replace a disk', 'Guide'],
  ['node failed', 'Replace a node', 'Guide'], ['pool is full', 'Free up space in a pool', 'Guide'], ['rename', 'Rename…', 'vm1'],
  ['snapshot all', 'Snapshot all disks…', 'Guest 100'], ['rename file', 'Rename a file…', 'documents'],
  ['delete file', 'Delete a file…', 'documents'], ['second initiator esx1', 'Initiators and CHAP…', 'esx1'],
  ['esx1 timeouts', 'Set timeouts for one host…', 'Failover'], ['address groups', 'Address groups'],
]) {
  test(`"${query}" finds "${title}" first`, async () => {
    await replay('healthy')
    const [first] = await search(query)

    assert.deepEqual([first?.title, first?.detail], [title, detail])
  })
}

test('an action in a row opens the tab of its subject, and presses nothing', async () => {
  await replay('healthy')
  const [first] = await search('roll back vm1')
  first.open()
  await elapse(100)

  assert.deepEqual([address(), dialog()], ['#/volumes/vm1?tab=snapshots', null])
})

test('the search offers no action that the role or the owner of a disk forbids', async () => {
  await replay('healthy')
  await search('delete')
  assert.deepEqual(findEntries('delete pms-vm-100-disk-0').Actions, [])

  await replay('healthy', 'read-only')
  for (const query of ['resize vm1', 'roll back', 'add a user', 'replace a disk']) {
    await search(query)
    assert.deepEqual(findEntries(query).Actions, [], query)
  }
})
