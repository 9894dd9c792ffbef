// Tests that a change shows at once. The working directory has the page's files, and the argument is the list of all
// changes that the page can make. The test answers each request and fires each timer itself, so no time passes.
import assert from 'node:assert/strict'
import { readFileSync, readdirSync } from 'node:fs'
import { setImmediate as turn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

/** requests has the calls that were not answered yet, and timers the timers that have not fired. */
const requests = [], timers = new Map()
let lastTimer = 0

globalThis.document = { hidden: false, addEventListener() {} }
globalThis.performance = { now: () => 1 }
globalThis.fetch = (path, { method }) => new Promise((resolve, reject) => requests.push({ method, path, resolve, reject }))
globalThis.clearTimeout = timer => timers.delete(timer)
globalThis.setTimeout = (run, delay = 0) => {
  timers.set(++lastTimer, { run, delay })
  return lastTimer
}

const api = await import(pathToFileURL('api.js'))
const store = await import(pathToFileURL('store.js'))

/** settle runs all that is due without a delay. */
async function settle() {
  for (let due = [[]]; due.length;) {
    await turn()
    due = [...timers].filter(([, { delay }]) => !delay)
    for (const [timer, { run }] of due) if (timers.delete(timer)) run()
  }
}

const reply = (request, body, status = 200) => request.resolve({ ok: status === 200, status, text: async () => JSON.stringify(body) })

/** version stands for the state of the cluster. Each change raises it. */
let version = 0

/** answerAll answers the requests, and those that follow from them. It returns their paths. */
async function answerAll() {
  const paths = []
  for (await settle(); requests.length; await settle()) {
    for (const request of requests.splice(0)) {
      paths.push(request.path)
      reply(request, { version })
    }
  }
  return paths.sort()
}

const outcomes = {
  succeeds: request => reply(request, {}),
  'fails halfway': request => reply(request, { error: { message: 'no' } }, 400),
  'loses its answer': request => request.reject(new TypeError('no connection')),
}

async function makeChange(method = 'POST', path = '/v1/volumes', end = outcomes.succeeds) {
  const made = api.once(method, path, {}, 'key').catch(() => {})
  version++
  end(requests.pop())
  await made
}

/** The view has an answer that is polled, one that changes seldom, and one that is requested only once. */
const view = () => [store.want('/v1/status'), store.want('/v1/polled'), store.want('/v1/seldom', 300_000), store.want('/v1/sheet', Infinity)]
let shown
store.start({ name: 'anna' }, () => { shown = view().slice(0, 3).map(answer => answer?.version) })
await answerAll()

const assertCurrent = what => assert.deepEqual(shown, [version, version, version], `${what}: expected the state after the change`)

// Each change that the page can make shows, however it ends.
const changes = [...readFileSync(process.argv[2], 'utf8').matchAll(/^(POST|DELETE) (\S+)/gm)]
assert.ok(changes.length > 100, `expected the changes of all controls, got ${changes.length}`)

for (const [call, method, path] of changes) {
  for (const [outcome, end] of Object.entries(outcomes)) {
    await makeChange(method, path, end)
    const asked = await answerAll()
    assertCurrent(`${call} ${outcome}`)
    assert.deepEqual(asked, ['/v1/polled', '/v1/seldom', '/v1/status'], `${call}: expected one round`)
  }
}

// Answers from before a change do not replace those from after it, and neither do errors.
for (const late of [request => reply(request, { version: -1 }), outcomes['fails halfway']]) {
  store.anew('')
  store.refresh()
  const slow = requests.splice(0)
  await makeChange()
  await answerAll()
  slow.forEach(late)
  await answerAll()
  assertCurrent('a slow answer')
}

// If they come first, the view is requested again all the same.
store.anew('')
store.refresh()
const early = requests.splice(0)
await makeChange()
early.forEach(request => reply(request, { version: -1 }))
await answerAll()
assertCurrent('an early answer')

// Another view never shows what it has known, or requested, before the change.
store.want('/v1/known')
await answerAll()
store.want('/v1/requested')
const [underWay] = requests.splice(0)
store.leave()
store.redraw()
await answerAll()
await makeChange()
await answerAll()
reply(underWay, { version: -1 })
await settle()
assert.deepEqual([store.want('/v1/known'), store.want('/v1/requested')], [null, null], 'expected no answers from before the change')
store.leave()
store.redraw()
await answerAll()

// A first answer that a change has overtaken is requested again, even if it is good for ever.
store.want('/v1/runs', Infinity)
const [overtaken] = requests.splice(0)
await makeChange()
reply(overtaken, { version: -1 })
await answerAll()
assert.deepEqual(store.want('/v1/runs', Infinity), { version }, 'expected the answer from after the change')

// A view that is opened during a series of changes shows its first answers, although a change overtakes each of them.
const nextStep = api.once('DELETE', '/v1/volumes/vm2', undefined, 'key')
store.want('/v1/opened')
const [stepUnderWay, first] = requests.splice(0)
await makeChange()
reply(first, { version: -1 })
await settle()
assert.deepEqual(store.want('/v1/opened'), { version: -1 }, 'expected that the view does not wait for the last change')
reply(stepUnderWay, {})
await nextStep
await answerAll()
assert.deepEqual(store.want('/v1/opened'), { version }, 'expected the answer from after the last change')

// The steps of a bulk action cause one round at their end.
const bulk = (async () => {
  for (let step = 0; step < 5; step++) await api.change('DELETE', '/v1/volumes/vm1')
})()
version++
const ofBulk = await answerAll()
await bulk
assertCurrent('a bulk action')
assert.equal(ofBulk.filter(path => path === '/v1/status').length, 1, `expected one round, got ${ofBulk}`)

// Nothing changes the cluster behind the store's back.
const sources = readdirSync('.').filter(name => name.endsWith('.js')).map(name => [name, readFileSync(name, 'utf8').replace(/^ *(\/\/|\/?\*).*/gm, '')])
const modulesWith = pattern => sources.filter(([, source]) => pattern.test(source)).map(([name]) => name).sort()

assert.deepEqual(modulesWith(/\bfetch\(|XMLHttpRequest|sendBeacon/), [
  'api.js',
  'main.js', // logs out
  'manual_search.js', 'prefetch.js', 'search.js', // only read
  'setup.js', 'setupform.js', // the set-up has no lists
].sort(), 'expected that all other modules make their calls by api.js')

assert.deepEqual(modulesWith(/\bunannounced\(/), ['api.js', 'guide.js'],
  'expected that only previews are not announced')
