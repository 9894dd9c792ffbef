// @ts-check
// How the page writes values. testdata/values.mjs tests that it reads them as the nodes do.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { load } from './browser.mjs'

const format = await load('format.js')

/** @type {Record<string, [unknown[], string][]>} has the arguments of each function, and its result. */
const examples = {
  bytes: [[[0], '0 B'], [[1023], '1023 B'], [[1536], '1.5 KiB'], [[100.4 * 2 ** 30], '100 GiB'], [[2 ** 60], '1024 PiB'], [[-1], 'unknown']],
  flagSize: [[[2 ** 30], '1G'], [[1.5 * 2 ** 30], '1536M'], [[513], '513']],
  fieldSize: [[[2 ** 40], '1T'], [[513], '513 B']],
  span: [[[0.25], '250 ms'], [[119], '119 s'], [[120], '2 min'], [[7200], '2 h'], [[48 * 3600], '2 days'], [[-1], 'unknown']],
  count: [[[1, 'node'], '1 node'], [[0, 'node'], '0 nodes'], [[1200, 'copy', 'copies'], '1,200 copies'], [[3650, 'day'], '3650 days']],
  and: [[[[]], ''], [[['a']], 'a'], [[['a', 'b', 'c']], 'a, b and c']],
  freeName: [[['nightly', []], 'nightly'], [['nightly', ['nightly', 'nightly-2']], 'nightly-3']],
  runnable: [
    [["pmsapp snapshot delete vm1 '-x' --yes"], "pmsapp snapshot delete vm1 --yes -- '-x'"],
    [["pmsapp volume set vm1 --note '-x'"], "pmsapp volume set vm1 --note='-x'"]],
}

for (const [name, cases] of Object.entries(examples)) {
  test(`${name} writes its examples`, () => {
    assert.deepEqual(cases.map(([given]) => format[name](...given)), cases.map(([, want]) => want))
  })
}

test('a shell reads each quoted word back as it was', () => {
  const words = ['plain', '', 'two words', "it's", '$HOME `id` $(id)', '*', '-x', 'a;b|c', 'two\nlines', '"\\']
  const printed = execFileSync('sh', ['-c', `printf '%s\\0' ${words.map(word => format.shell(word)).join(' ')}`], { encoding: 'utf8' })

  assert.deepEqual(printed.split('\0').slice(0, -1), words)
})

test('characters that would reorder a text are shown as escapes', async () => {
  const { h } = await load('dom.js')

  assert.equal(h('p', {}, 'a\u202eb').textContent, 'a\\u202eb')
})
