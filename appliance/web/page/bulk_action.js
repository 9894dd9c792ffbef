// @ts-check
// The confirmation dialog for bulk actions. It first shows what will happen to each item, and afterwards each result.
import { h, show } from './dom.js'
import { digits } from './format.js'
import { Refused } from './api.js'
import { asSentences, badge } from './parts.js'
import { notice, sure } from './form.js'
import { withControls } from './guide_links.js'

/**
 * A Step is the change of one thing. `values` are those of the dialog's fields.
 * @typedef {object} Step
 * @property {string} name
 * @property {string | false} [skip]  why the thing is left out
 * @property {string} [says]  what will happen to it
 * @property {(values: any) => Promise<string>} [check]  changes nothing; it says what will happen, or fails if that cannot
 * @property {(values: any, tell: (text: string) => void) => Promise<any>} [run]  may return a text about the result
 * @property {(values: any) => string} [cli]
 */

/**
 * @typedef {object} Question
 * @property {string} key
 * @property {string} button
 * @property {any[]} [fields]  as in form
 * @property {boolean} [danger]
 * @property {string} [together]  nothing is begun unless all checks pass; this text is shown if a step fails after another is done
 * @property {number} [atOnce]  how many steps run at the same time
 */

/** @typedef {{step: Step, state: keyof typeof states, text: string}} Row */

/** states has the kind of badge and the text for each state of a step, in the order in which they are listed. */
const states = { failed: ['bad', 'failed'], refused: ['bad', 'not possible'], running: ['busy', 'running'], checking: ['quiet', 'checking'],
  planned: ['quiet', 'planned'], done: ['good', 'done'], skipped: ['quiet', 'skipped'] }

/** maxListed is how many steps the dialog lists, and how many commands. */
const maxListed = 1000

/** @param {any} e */
const errorText = e => e instanceof Refused ? asSentences(e.message, e.hint) : 'This node did not answer.'

/** @param {Row[]} rows */
function renderRows(rows) {
  const all = /** @type {(keyof typeof states)[]} */ (Object.keys(states)).map(state => ({ state, its: rows.filter(r => r.state === state) })).filter(x => x.its.length)
  return h('div', {}, h('p', { role: 'status' }, h('b', {}, all.map(x => `${digits(x.its.length)} ${states[x.state][1]}`).join(', '))),
    h('ul', { tabindex: 0, 'aria-label': 'What happens to each' }, all.flatMap(x => x.its).slice(0, maxListed).map(r =>
      h('li', {}, h('b', {}, r.step.name), badge(...states[r.state]), r.text && h('span', { class: 'hint' }, withControls(r.text)))),
    rows.length > maxListed && h('li', {}, `and ${digits(rows.length - maxListed)} more`)))
}

/**
 * bulkAction asks for confirmation, and then runs the steps. If the user closes the dialog, no more steps begin, unless
 * they belong together. Pressing the button again repeats those that have failed.
 * @param {string} title
 * @param {any[]} says
 * @param {Step[]} steps
 * @param {Question} q
 */
export function bulkAction(title, says, steps, { together, atOnce = 4, ...q }) {
  /** @type {Row[]} */
  const rows = steps.map(step => ({ step, state: step.skip ? 'skipped' : step.check ? 'checking' : 'planned', text: step.skip || step.says || '' }))
  const place = h('div', { class: 'many' }), among = (/** @type {string[]} */ ...wanted) => rows.filter(r => wanted.includes(r.state))
  const open = () => rows.filter(r => r.state !== 'skipped' && r.state !== 'done')
  const isShown = () => place.isConnected && !!place.closest('dialog[open]') // A closed dialog is removed a frame later.
  let timer = 0, round = 0
  const draw = () => {
    clearTimeout(timer)
    timer = 0
    show(place, renderRows(rows))
  }
  /** @type {(r: Row, state: Row['state'], text: string) => void} */
  const mark = (r, state, text) => {
    Object.assign(r, { state, text })
    timer ||= setTimeout(draw, 200)
  }
  /** @type {(all: Row[], act: (r: Row, isNewest: () => boolean) => Promise<void>, toTheEnd?: boolean) => Promise<void>} */
  const each = async (all, act, toTheEnd = false) => {
    const mine = ++round, isNewest = () => mine === round && (toTheEnd || isShown())
    await Promise.all(Array.from({ length: atOnce }, async () => {
      for (let r; isNewest() && (r = all.shift());) await act(r, isNewest)
    }))
    draw()
  }
  const check = (/** @type {any} */ values) => each(open().filter(r => r.step.check), async (r, isNewest) => {
    /** @type {[Row['state'], string] | undefined} */
    const found = await r.step.check?.(values).then(text => ['planned', text], e => ['refused', errorText(e)])
    if (found && isNewest()) mark(r, ...found)
  })
  const run = async (/** @type {any} */ values) => {
    for (const r of among('failed')) mark(r, 'planned', '')
    if (together) await check(values)
    if (together && (among('refused').length || !isShown())) return {}
    await each(open(), async r => {
      if (together && among('failed').length) return
      mark(r, 'running', '')
      await r.step.run?.(values, text => mark(r, 'running', text)).then(result => mark(r, 'done', typeof result === 'string' ? result : ''), e => mark(r, 'failed', errorText(e)))
    }, !!together)
    if (!isShown() && among('failed').length) notice(title, [outcome(), place])
    return {}
  }
  const end = () => {
    for (const e of asked.querySelectorAll('.field, [type=submit]')) e.toggleAttribute('hidden', true)
    Object.assign(asked.querySelector('[type=submit] + button'), { textContent: 'Close', className: 'main' }).focus()
  }
  const outcome = () => !together ? '' : among('done').length ? together : among('failed').length ? '' : 'Nothing was changed.'
  const left = () => {
    if (open().length) return `${outcome()} Press "${q.button}" to try the rest again.`
    end()
    return 'Done.'
  }
  const cli = (/** @type {any} */ values) => steps.filter(s => !s.skip).slice(0, maxListed).map(s => s.cli?.(values)).join('\n')
  /** @type {any} */
  const asked = sure(title, [...says, place], { ...q, run, left, cli })
  draw()
  if (!open().length) return end()
  // What a step does may depend on a choice, so it is checked again when that changes.
  asked.addEventListener('input', (/** @type {any} */ e) => e.target.localName === 'select' && !asked.querySelector('[type=submit]').disabled && check(asked.values()))
  check(asked.values())
}
