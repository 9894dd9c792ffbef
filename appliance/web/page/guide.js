// @ts-check
// Renders guides, which are step-by-step wizards. A guide is a pure function from the cluster's status and the URL to a
// list of steps, and it is called again with each new status. The first step that is not done is the current one. So a
// guide has no state that a reload or a failover could lose, and it notices what happens elsewhere.
import { h } from './dom.js'
import { id, unannounced } from './api.js'
import { redraw } from './store.js'
import { may, roleFor } from './roles.js'
import { and, bytes } from './format.js'
import { badge, line } from './parts.js'
import { heading } from './widgets.js'
import { currentChoices, hrefWithChoices, callOfGuide } from './guide_links.js'

/**
 * @typedef {import('../api_types.js').Pool} Pool
 * @typedef {import('../api_types.js').Node} Member
 * @typedef {import('../api_types.js').Replica} Replica
 * @typedef {import('../api_types.js').Volume} Volume
 * @typedef {import('../api_types.js').Remedy} Call
 * @typedef {import('../api_types.js').Alert} Alert
 * @typedef {import('../api_types.js').Button} Button
 * @typedef {import('../api_types.js').Guidance} Guidance
 * @typedef {import('../api_types.js').Maintenance} Maintenance
 * @typedef {import('../api_types.js').Status} Status
 *
 * @typedef {Record<string, string | undefined>} Choices  what the URL of a guide says
 * @typedef {Record<string, any>} Values  what was typed into a form
 * @typedef {Record<string, (s: Status, chosen: Choices) => any>} Forms  the forms that the steps of repairs name
 *
 * @typedef {object} Step
 * @property {string} title
 * @property {any} [says]  what the step does; it is shown until the step is done
 * @property {any} [done]  true, or a text with the result
 * @property {() => any} [body]  makes the form or the progress; it is called only for the current step
 *
 * @typedef {object} Plan is a guide for the cluster as it is now.
 * @property {Step[]} steps
 * @property {string} [title]  replaces the guide's title once its node, pool or volume is chosen
 * @property {any} [end]  is shown when all steps are done
 *
 * @typedef {object} Guide
 * @property {string} title
 * @property {string} icon
 * @property {string} says
 * @property {(s: Status, chosen: Choices) => Plan} plan
 */

/** @type {(name: string, guide: Guide, s: Status, back: [string, string]) => any} */
export function renderGuide(name, guide, s, back) {
  const { steps, title = guide.title, end = 'All steps are done.' } = guide.plan(s, currentChoices())
  const now = steps.findIndex(x => !x.done), allowed = may(callOfGuide(name))
  focusCurrentStep(name, now)
  return h('div', { class: 'guide', 'data-key': `guide ${name}` },
    heading(title, { back, says: guide.says, badge: now < 0 ? badge('good', 'done') : '' }),
    allowed ? '' : note('busy', `These steps need the role ${roleFor(callOfGuide(name))}.`),
    h('section', {}, h('ol', { class: 'steps' }, steps.map((x, i) => renderStep(x, i === now, now < 0 || i < now, allowed))),
      now >= 0 ? '' : h('div', { class: 'note good present', tabindex: -1, 'data-key': 'end' }, paragraphs(end))))
}

/** @type {(x: Step, isNow: boolean, isDone: boolean, allowed: boolean) => any} */
const renderStep = (x, isNow, isDone, allowed) => h('li', { class: isNow ? 'now' : isDone ? 'done' : '', 'data-key': x.title, 'aria-current': isNow && 'step' },
  h('h2', isNow ? { class: 'present', tabindex: -1 } : {}, x.title, isDone ? h('span', { class: 'unseen' }, ' (done)') : ''),
  h('div', { class: 'says' }, paragraphs(isDone ? x.done === true ? '' : x.done : x.says)),
  isNow && allowed ? h('div', { class: 'body' }, x.body?.()) : '')

/** @param {any} says */
const paragraphs = says => [says].flat().filter(Boolean).map(x => /^(DIV|P|UL|OL|DL|TABLE)$/.test(x.nodeName) ? x : h('p', {}, x))

let last = { name: '', now: 0 }

/**
 * focusCurrentStep moves the focus to a new step, if the element that had it has gone with the step before.
 * @type {(name: string, now: number) => void}
 */
function focusCurrentStep(name, now) {
  const moved = last.name === name && last.now !== now
  last = { name, now }
  if (!moved) return
  queueMicrotask(() => {
    const next = document.querySelector('.guide .present')
    if (next instanceof HTMLElement && document.activeElement === document.body) next.focus()
  })
}

/**
 * note is a tinted box that screen readers announce when its text changes. kind is good, busy or bad.
 * @type {(kind: string, ...text: any[]) => any}
 */
export const note = (kind, ...text) => h('p', { class: `note ${kind}`, role: 'status' }, text)

/**
 * waitingNote says what the guide is waiting for.
 * @type {(...text: any[]) => any}
 */
export const waitingNote = (...text) => h('p', { class: 'waits', role: 'status' }, text)

/**
 * progressBar shows how far a copy is. Without a total it shows only that something is going on.
 * @type {(label: string, done: number, total: number, text?: any) => any}
 */
export const progressBar = (label, done, total, text) => h('div', { class: 'advance' },
  h('progress', { 'aria-label': label, max: 1, value: total > 0 ? Math.min(1, done / total).toFixed(3) : undefined }),
  h('span', {}, text ?? (total > 0 ? `${bytes(done)} of ${bytes(total)}` : '')))

/**
 * manualSteps lists what a person has to do at a machine. An item is a text, or a text and its commands.
 * @param {(string | string[])[]} items
 */
export const manualSteps = items => h('ul', { class: 'byhand' }, items.filter(Boolean).map(item => {
  const [text, ...commands] = [item].flat()
  return h('li', {}, text, commands.map(line))
}))

/** @typedef {{choices: Record<string, string>, title: string, detail?: any, state?: any, isProposed?: boolean}} Option */

/** maxOptionTiles is the most options that are shown as tiles. More are shown in a drop-down menu. */
const maxOptionTiles = 12

/**
 * pickStep is a step in which the user chooses the subject of the guide. picked is the choice that the URL already has.
 * @type {(title: string, picked: any, options: () => Option[], none: string) => Step}
 */
export const pickStep = (title, picked, options, none) => ({ title, done: picked, body: () => {
  const all = options()
  if (all.length > maxOptionTiles) return menu(title, all)
  return !all.length ? h('p', { class: 'empty' }, none) : h('ul', { class: 'picks' }, all.map(o =>
    h('li', { 'data-key': hrefWithChoices(o.choices) }, h('a', { href: hrefWithChoices(o.choices) }, h('b', {}, o.title), o.state, h('span', { class: 'hint' }, o.detail)))))
} })

/**
 * textOf has all that the tile of an option shows.
 * @param {Option} o
 */
const textOf = o => [o.title, o.detail, o.state].map(part => h('span', {}, part).textContent).filter(Boolean).join(' · ')

/** @type {(title: string, all: Option[]) => any} */
const menu = (title, all) => h('div', { class: 'row' },
  h('select', { id: 'pick', 'aria-label': title }, all.map(o => h('option', { value: hrefWithChoices(o.choices), 'data-key': o.title, selected: o.isProposed }, textOf(o)))),
  h('button', { type: 'button', class: 'main', onclick: (/** @type {any} */ e) => { location.hash = e.currentTarget.previousSibling.value } }, 'Continue'))

/** previews has the responses to the previews of the current URL. */
const previews = new Map()
addEventListener('hashchange', () => previews.clear())
/** retryMillis is the delay before a refused preview is requested again. */
const retryMillis = 10_000

/**
 * previewed returns the response to a POST that is a dry run. As with want (store.js), the result is null at first, and
 * {refused} after an error. It is requested again when `facts` changes, which names what the response depends on.
 * @type {(path: string, body: object, facts: string) => any}
 */
export function previewed(path, body, facts) {
  const key = path + JSON.stringify(body), p = previews.get(key) ?? { answer: null }
  if (p.facts !== facts || p.until < performance.now()) {
    previews.set(key, Object.assign(p, { facts, until: Infinity }))
    unannounced('POST', path, body, id()).catch(refused => ({ refused })).then(answer => {
      if (p.facts !== facts) return
      Object.assign(p, { answer, until: answer.refused ? performance.now() + retryMillis : Infinity })
      redraw()
    })
  }
  return p.answer
}

/**
 * healthFingerprint changes whenever a node or a pool comes, goes or fails.
 * @param {Status} s
 */
export const healthFingerprint = s => JSON.stringify([s.leader, s.nodes.map(n => [n.name, n.state, n.pools.map(p => p.state)])])

/**
 * shortList names the first items of a list, and counts the others.
 * @param {string[]} names
 */
export const shortList = names => names.length > 6 ? `${names.slice(0, 5).join(', ')} and ${names.length - 5} more` : and(names)
