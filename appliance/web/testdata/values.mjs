// Tests that the page reads the examples of internal/input as the nodes do, and all that it prints itself.
import assert from 'node:assert/strict'
import { readFileSync, readdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

globalThis.Node = class {}

const load = file => import(pathToFileURL(file))
const { bytes, count, fieldSize, parseSize, span, wordsIn } = await load('format.js')
const { asSize, inDays, inSeconds, initiatorsIn, parseDuration, parseRate } = await load('format.js')
const rules = await load('rules.js')

const examples = JSON.parse(readFileSync(process.argv[2], 'utf8'))

for (const [kind, parse] of Object.entries({ seconds: parseDuration, bytes: parseSize, rates: parseRate })) {
  for (const x of examples[kind]) {
    const want = ('page' in x ? x.page : x.value) ?? NaN
    assert.equal(parse(x.text), want, `${kind}: "${x.text}" should be ${want}`)
  }
}

for (const x of examples.initiators) {
  const names = initiatorsIn(x.text)
  const isRefused = !!(rules.needed(names) || rules.initiators(names))
  assert.deepEqual(isRefused ? undefined : names.map(name => name.toLowerCase()), x.names, `the names in "${x.text}"`)
}

// What the page prints is read back, apart from its rounding.
const isNear = (got, want) => Math.abs(got - want) <= want * 0.25 + 4096 * (want > 1023)
for (let n = 1; n < 2 ** 52; n = Math.ceil(n * 1.7)) {
  assert.ok(isNear(parseSize(bytes(n)), n), `the size "${bytes(n)}" should be about ${n}`)
  assert.ok(isNear(parseSize(asSize(`${bytes(n)}/s`)), n), `the rate "${bytes(n)}/s" should be about ${n}`)
  if (n < 2 ** 46) assert.ok(isNear(parseSize(fieldSize(n)), n), `the field "${fieldSize(n)}" should be about ${n}`)
  if (n < 2 ** 32) assert.ok(isNear(Number(inSeconds(span(n))), n), `the time "${span(n)}" should be about ${n}`)
  if (n <= 36500) assert.equal(inDays(count(n, 'day')), String(n), `"${count(n, 'day')}" should be ${n} days`)
}

assert.deepEqual(['120', 'soon', '1.5s'].map(inSeconds), ['120', 'soon', '1.5s'])
assert.deepEqual(wordsIn('10.0.0.5:3260,1\nfd00::1,2001:db8::1;a,b'), ['10.0.0.5:3260', 'fd00::1', '2001:db8::1', 'a', 'b'])

// Each field for days, seconds or initiators has its parser.
for (const file of readdirSync('.').filter(name => name.endsWith('.js'))) {
  for (const line of readFileSync(file, 'utf8').split('\n')) {
    const field = /(?:name: |Field\()'(\w+_days|\w+_seconds|iqns|initiators)', (?:label|')/.exec(line)
    assert.ok(!field || /\bread: |type: 'select'/.test(line), `${file}: the field ${field?.[1]} should have a parser of format.js`)
  }
}
