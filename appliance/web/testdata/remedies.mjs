// Tests that every warning has a remedy on the page. The working directory has the page's files. The arguments are the
// files with the warnings of all states that package health tests, and with their guidance. They have every kind.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

// As much of a browser as the remedies need.
globalThis.Node = class {
  constructor(tag) { Object.assign(this, { tag, text: '', attributes: {}, style: {} }) }
  append(child) { this.text += child instanceof Node ? child.text : child }
  setAttribute(key, value) { this.attributes[key] = value }
}
globalThis.document = { hidden: true, addEventListener() {}, createElement: tag => new Node(tag), createElementNS: (_, tag) => new Node(tag) }
globalThis.addEventListener = () => {}
globalThis.location = { hash: '#/' }

const load = file => import(pathToFileURL(file))
const { actions, remedy } = await load('warning_remedies.js')
const { stepsOf } = await load('warning_manual_steps.js')
const { guides } = await load('maintenance_view.js')
const { callOfGuide } = await load('guide_links.js')
const { known } = await load('store.js')

const alerts = readFileSync(process.argv[2], 'utf8').split('\n').filter(line => line.startsWith('{')).map(line => JSON.parse(line))
const guidance = readFileSync(process.argv[3], 'utf8').trim().split('\n')
assert.equal(guidance.length, alerts.length)
for (const [i, line] of guidance.entries()) alerts[i].guidance = JSON.parse(line.slice(line.indexOf('{')))

const status = { leader: 'a', nodes: [], volumes: [] }
const offers = a => remedy(a, status).flat(Infinity).filter(Boolean)
const shown = a => offers(a).map(e => `${e.text} ${e.attributes.href ?? ''}`)
const hasGap = text => /undefined|NaN|\[object/.test(text)

assert.deepEqual([...guides.keys()].filter(name => !callOfGuide(name)), [], 'expected a call for each guide')

known.who = { name: 'user anna', role: 'admin' }
assert.ok(new Set(alerts.map(a => a.kind)).size > 30)
for (const a of alerts) {
  const which = JSON.stringify(a)
  assert.ok(offers(a).length, `there is no button for ${which}`)
  assert.deepEqual(shown({ ...a, text: 'other words' }), shown(a), `the text decides in ${which}`)
  assert.ok(!shown(a).some(hasGap), `${shown(a)} lacks a fact of ${which}`)
  for (const e of offers(a)) {
    const guide = /^#\/repairs\/([^?]*)/.exec(e.attributes.href ?? '')?.[1]
    assert.ok(guide === undefined || guides.has(guide), `there is no guide ${guide}`)
  }
  for (const { action } of a.guidance.buttons ?? []) assert.ok(!action || actions[action], `no action ${action}`)
  for (const text of stepsOf(a).flat()) assert.doesNotMatch(text, /^ | $| [ .,:]|''|%!/, `a fact lacks in ${which}`)
  // A warning that stands for many volumes has no call of the leader.
  if (a.subject.type === 'volume') assert.ok(offers({ ...a, likewise: ['w'], remedy: undefined }).length, `there is no button for many like ${which}`)
}

// No repository is green while there is a warning about it, or about a backup in it.
const { repositoryFault } = await load('status_colors.js')
const aboutBackups = alerts.filter(a => /^(backup|repository)/.test(a.kind) && a.level !== 'info')
assert.ok(aboutBackups.length > 10)
for (const a of aboutBackups) {
  assert.deepEqual(['offsite', 'other'].map(name => repositoryFault({ ...status, alerts: [a] }, { name })?.[0]), ['bad', undefined], a.kind)
}

// The guide opens with the right things chosen.
const replace = { label: 'Replace the disk of n1…', guide: 'replace-disk', choices: { node: 'n1', pool: '/srv/a&b' } }
assert.deepEqual(shown({ kind: 'pool-failed', text: '', guidance: { buttons: [replace], steps: [{ text: 'Look.' }] },
  subject: { type: 'pool', name: '/srv/a&b', node: 'n1' } }), [
  'What to do… #/repairs/warning?kind=pool-failed&name=%2Fsrv%2Fa%26b&node=n1', 'Replace the disk of n1… #/repairs/replace-disk?node=n1&pool=%2Fsrv%2Fa%26b'])

// A read-only user gets the steps and the views, and nothing that makes a change.
known.who = { name: 'user rita', role: 'read-only' }
for (const e of alerts.flatMap(offers)) assert.match(e.attributes.href ?? e.text, /^#\/(repairs\/warning\?|(?!repairs))/)
