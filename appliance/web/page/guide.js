// @ts-check
// How a guide is shown. A guide is a pure function from the cluster's status and the address to a list of steps, and it
// is called again with each new status. The first step that is not done is the present one. So a guide has no state that
// a reload or a failover could lose, and it notices what happens elsewhere.
import { h } from './dom.js'
import { id, once } from './api.js'
import { redraw } from './store.js'
import { may } from './roles.js'
import { bytes } from './format.js'
import { badge, line, trouble } from './parts.js'
import { heading } from './widgets.js'
import { chosen, further, roleOf } from './links.js'

/**
 * @typedef {{id: string, node: string, path: string, size: number, free: number, state: string, class?: string,
 *   draining?: boolean, snapshots?: number, trash?: number}} Pool
 * @typedef {{id: string, name: string, role: string, state: string, voter: boolean, leader: boolean, version: string,
 *   api: string, replicas: number, pools: Pool[], draining?: boolean, maintenance?: boolean}} Member
 * @typedef {{node: string, pool: string, state: string, leaves?: string, error?: string, resync_done: number, resync_total: number,
 *   snapshots_missed?: number, move?: {to: string, state: string, why?: string, done: number, total: number}}} Replica
 * @typedef {{id: string, name: string, size: number, served: boolean, replicas: Replica[], share?: boolean, class?: string,
 *   belongs_to?: any, used?: number, snapshots?: number, reason?: string, lun?: object, maps?: object[], [more: string]: any}} Volume
 * @typedef {{label: string, effect: string, command: string, method: string, path: string, body?: object, needs?: string}} Call
 * @typedef {{kind: string, text: string, level?: string, subject?: {type: string, name?: string, node?: string},
 *   arguments?: any, likewise?: string[], view?: string, remedy?: Call}} Alert
 * @typedef {{node: string, may_stop: boolean, whole: boolean, whole_waits?: string, text: string}} Maintenance
 * @typedef {{leader: string, answered_by: string, nodes: Member[], volumes: Volume[], alerts?: Alert[], maintenance?: Maintenance,
 *   [more: string]: any}} Status
 *
 * @typedef {Record<string, string | undefined>} Choices  what the address of a guide says
 * @typedef {Record<string, any>} Values  what was typed into a form
 *
 * @typedef {object} Step
 * @property {string} title
 * @property {any} [says]  what the step does; it is shown until the step is done
 * @property {any} [done]  true, or a text with the result
 * @property {() => any} [body]  makes the form or the progress; it is called only for the present step
 *
 * @typedef {object} Plan is a guide for the cluster as it is now.
 * @property {Step[]} steps
 * @property {string} [title]  takes the place of the guide's title, when it is known what the guide is about
 * @property {any} [end]  is shown when all steps are done
 *
 * @typedef {object} Guide
 * @property {string} title
 * @property {string} icon
 * @property {string} says
 * @property {(s: Status, chosen: Choices) => Plan} plan
 */

/** @type {(name: string, guide: Guide, s: Status, back: [string, string]) => any} */
export function guided(name, guide, s, back) {
  const { steps, title = guide.title, end = 'All steps are done.' } = guide.plan(s, chosen())
  const now = steps.findIndex(x => !x.done), allowed = may(roleOf(name))
  followWithFocus(name, now)
  return h('div', { class: 'guide', 'data-key': `guide ${name}` },
    heading(title, { back, says: guide.says, badge: now < 0 ? badge('good', 'done') : '' }),
    allowed ? '' : note('busy', `These steps need the role ${roleOf(name)}.`),
    h('section', {}, h('ol', { class: 'steps' }, steps.map((x, i) => step(x, i === now, now < 0 || i < now, allowed))),
      now >= 0 ? '' : h('div', { class: 'note good present', tabindex: -1, 'data-key': 'end' }, paragraphs(end))))
}

/** @type {(x: Step, isNow: boolean, isDone: boolean, allowed: boolean) => any} */
const step = (x, isNow, isDone, allowed) => h('li', { class: isNow ? 'now' : isDone ? 'done' : '', 'data-key': x.title, 'aria-current': isNow && 'step' },
  h('h2', isNow ? { class: 'present', tabindex: -1 } : {}, x.title, isDone ? h('span', { class: 'unseen' }, ' (done)') : ''),
  h('div', { class: 'says' }, paragraphs(isDone ? x.done === true ? '' : x.done : x.says)),
  isNow && allowed ? h('div', { class: 'body' }, x.body?.()) : '')

/** @param {any} says */
const paragraphs = says => [says].flat().filter(Boolean).map(x => /^(DIV|P|UL|OL|DL|TABLE)$/.test(x.nodeName) ? x : h('p', {}, x))

let last = { name: '', now: 0 }

/**
 * followWithFocus moves the focus to a new step, if the element that had it has gone with the step before.
 * @type {(name: string, now: number) => void}
 */
function followWithFocus(name, now) {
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
 * waits says what the guide is waiting for.
 * @type {(...text: any[]) => any}
 */
export const waits = (...text) => h('p', { class: 'waits', role: 'status' }, text)

/**
 * advance shows how far a copy is. Without a total it shows only that something is going on.
 * @type {(label: string, done: number, total: number, text?: any) => any}
 */
export const advance = (label, done, total, text) => h('div', { class: 'advance' },
  h('progress', { 'aria-label': label, max: 1, value: total > 0 ? Math.min(1, done / total).toFixed(3) : undefined }),
  h('span', {}, text ?? (total > 0 ? `${bytes(done)} of ${bytes(total)}` : '')))

/**
 * byHand lists what a person has to do at a machine. An item is a text, or a text and its commands.
 * @param {(string | string[])[]} items
 */
export const byHand = items => h('ul', { class: 'byhand' }, items.filter(Boolean).map(item => {
  const [text, ...commands] = [item].flat()
  return h('li', {}, text, commands.map(line))
}))

/** @typedef {{choices: Record<string, string>, title: string, detail?: any, state?: any}} Option */

/** few is up to how many options are shown side by side. More are in a menu. */
const few = 12

/**
 * picking is a step in which users say what the guide is about. picked is what the address names already.
 * @type {(title: string, picked: any, options: () => Option[], none: string) => Step}
 */
export const picking = (title, picked, options, none) => ({ title, done: picked, body: () => {
  const all = options()
  if (all.length > few) return menu(title, all)
  return !all.length ? h('p', { class: 'empty' }, none) : h('ul', { class: 'picks' }, all.map(o =>
    h('li', { 'data-key': further(o.choices) }, h('a', { href: further(o.choices) }, h('b', {}, o.title), o.state, h('span', { class: 'hint' }, o.detail)))))
} })

/** @type {(title: string, all: Option[]) => any} */
const menu = (title, all) => h('div', { class: 'row' },
  h('select', { id: 'pick', 'aria-label': title }, all.map(o => h('option', { value: further(o.choices), 'data-key': o.title }, o.title))),
  h('button', { type: 'button', class: 'main', onclick: (/** @type {any} */ e) => { location.hash = e.currentTarget.previousSibling.value } }, 'Continue'))

/** previews has the answers to the previews of the present address. */
const previews = new Map()
addEventListener('hashchange', () => previews.clear())
/** retry is after how many ms a preview is requested again that was refused. */
const retry = 10_000

/**
 * previewed returns the answer to a POST that only says what it would do. As with want, that is null at first, and
 * {refused} after an error. It is requested again when `facts` changes, which names what the answer depends on.
 * @type {(path: string, body: object, facts: string) => any}
 */
export function previewed(path, body, facts) {
  const key = path + JSON.stringify(body), p = previews.get(key) ?? { answer: null }
  if (p.facts !== facts || p.until < performance.now()) {
    previews.set(key, Object.assign(p, { facts, until: Infinity }))
    once('POST', path, body, id()).catch(refused => ({ refused })).then(answer => {
      if (p.facts !== facts) return
      Object.assign(p, { answer, until: answer.refused ? performance.now() + retry : Infinity })
      redraw()
    })
  }
  return p.answer
}

/**
 * whatWorks changes whenever a node or a pool comes, goes or fails.
 * @param {Status} s
 */
export const whatWorks = s => JSON.stringify([s.leader, s.nodes.map(n => [n.name, n.state, n.pools.map(p => p.state)])])

/**
 * answered shows an answer, or that it has not come yet, or its error.
 * @type {(answer: any, show: (answer: any) => any) => any}
 */
export const answered = (answer, show) => !answer ? h('p', {}, 'Loading …') : answer.refused ? trouble(answer.refused) : show(answer)

/**
 * some names the first items of a list, and counts the others.
 * @param {string[]} names
 */
export const some = names => names.length > 6 ? `${names.slice(0, 5).join(', ')} and ${names.length - 5} more`
  : names.length > 1 ? `${names.slice(0, -1).join(', ')} and ${names.at(-1)}` : names.join('')
