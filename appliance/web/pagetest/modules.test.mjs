// @ts-check
// Each module loads. A browser refuses a whole view if one import is missing or declared twice.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { load } from './browser.mjs'
import { replay } from './recordings.mjs'

const directory = new URL('../page/', import.meta.url)
const files = readdirSync(directory).filter(file => file.endsWith('.js'))

/** These modules begin another page when they are loaded, and need its HTML. */
const beginnings = ['begin.js', 'setup.js', 'manual_search.js', 'manual_redirect.js']

await replay('empty')

test('each module loads, with all that it imports', async () => {
  assert.ok(files.length > 100, `expected the modules of the page, got ${files}`)

  for (const file of files.filter(name => !beginnings.includes(name))) await load(file)
})

test('the modules that begin other pages have all that they import', async () => {
  // All imports are resolved before the first module runs, and that one ends the run.
  for (const file of beginnings) {
    const source = `import 'data:text/javascript,throw Error("linked")'; import '${new URL(file, directory)}'`
    await assert.rejects(import(`data:text/javascript,${encodeURIComponent(source)}`), /^Error: linked$/, file)
  }
})

test('each function that is loaded later exists', async () => {
  const named = files.flatMap(file => [...readFileSync(new URL(file, directory), 'utf8').matchAll(/\blater\('(.+?)', '(.+?)'\)/g)])
  assert.ok(named.length > 20, `expected the views, got ${named}`)

  for (const [call, file, name] of named) assert.equal(typeof (await load(file))[name], 'function', call)
})
