// @ts-check
// I/O and space over time, as the cluster has recorded them: four charts with one cursor, and the events of that time.
import { h, show } from './dom.js'
import { known, redraw, want } from './store.js'
import { bytes, count, formatThroughput, time } from './format.js'
import { capital, smallButton, whenLoaded } from './parts.js'
import { names, says } from './events.js'
import { called, nameOf } from './volume_owners.js'
import { icon } from './icons.js'
import { sumOf } from './guest_disk_groups.js'
import { chart } from './charts.js'
import { duration, linear, logarithmic, perSecond, stepTime } from './chart_axes.js'
import { path } from './api.js'

/** @typedef {import('./charts.js').Steps} Steps */
/** @import { Volume } from '../api_types.js' */

/** ranges has for each time range the length of a step, and for how many ms a response is cached. */
const ranges = new Map([['hour', { step: '10 seconds', rest: 8000 }], ['day', { step: '5 minutes', rest: 30_000 }],
  ['week', { step: '30 minutes', rest: 60_000 }], ['year', { step: 'a day', rest: 60_000 }]])

/** @param {string} figure */
const readWriteLines = figure => ['Read', 'Write'].map(name => ({ name, filled: true, of: (/** @type {any} */ p) => p[name.toLowerCase()][figure] }))

/** @type {import('./charts.js').Chart[]} */
const charts = [
  { title: 'IOPS', lines: readWriteLines('iops'), scale: all => linear(all, 10), write: perSecond },
  { title: 'Throughput', lines: readWriteLines('throughput'), scale: all => linear(all, 2 ** 20, true), write: formatThroughput },
  { title: 'Latency', scale: logarithmic, write: duration, lines: [{ name: 'Read', of: p => p.read.latency || undefined },
    { name: 'Write', of: p => p.write.latency || undefined }, { name: 'p99', of: p => p.p99 || undefined }] },
]

/**
 * Space has the figures at the top of a page. The legend repeats them, because a point has the peak of its interval.
 * @typedef {{name?: string, used?: number, snapshots?: number, withoutSnapshots?: boolean}} Space
 */

/** @type {(space: Space) => import('./charts.js').Chart} */
const spaceChart = ({ name = 'Used', used, snapshots, withoutSnapshots }) => ({
  title: 'Space', scale: all => linear(all, 2 ** 24, true), write: bytes, lines: [
    { name, filled: true, present: used, of: p => p.space && Math.max(0, p.space.used - (withoutSnapshots ? p.space.snapshots : 0)) },
    { name: 'Snapshots', filled: true, present: snapshots, of: p => p.space?.snapshots },
    { name: 'Size', limit: true, of: p => p.space?.size }] })

/** chosenRange is the range of all charts. The browser remembers it, if it may store anything. */
let chosenRange = 'hour'
try {
  chosenRange = [...ranges.keys()].find(r => r === localStorage.getItem('range')) ?? chosenRange
} catch { /* the user has to choose it again after a reload */ }

/**
 * cursor has the history in which the cursor is, the time at which it is, and the title of the chart that the user is
 * in.
 */
let cursor = { path: '', time: 0, chart: '' }

/** @param {string} range */
function chooseRange(range) {
  chosenRange = range
  try {
    localStorage.setItem('range', range)
  } catch { /* the user has to choose it again after a reload */ }
  redraw()
}

/**
 * shownLast has the response that was shown last. It stays while another range loads, so that the page does not jump.
 */
let shownLast = { path: '', answer: /** @type {any} */ (null) }

/**
 * volumeHistory shows the sum of the histories of some volumes. Their "Used" leaves the snapshots out, as everywhere.
 * That of a share is the size of its files, so its chart has another word for the space in the pools.
 * @param {Volume[]} all
 */
export function volumeHistory(all) {
  const total = (/** @type {'used' | 'snapshots'} */ figure) => all.some(v => v[figure] !== undefined) ? all.reduce((n, v) => n + (v[figure] ?? 0), 0) : undefined
  const present = all[0].share ? { name: 'Allocated' } : { used: total('used') }

  return history(all.map(v => path('volumes', v.name, 'history')), { ...present, snapshots: total('snapshots'), withoutSnapshots: true })
}

/**
 * history shows the history that a call returns, or the sum of those of several calls.
 * @param {string[]} paths
 * @param {Space} space
 */
export function history(paths, space = {}) {
  const path = paths.join(' '), all = paths.map(p => want(`${p}?range=${chosenRange}`, ranges.get(chosenRange)?.rest))
  const answer = all.includes(null) ? (shownLast.path === path ? shownLast.answer : null) : all.find(a => a.refused) ?? (all.length > 1 ? sumOf(all) : all[0])
  shownLast = { path, answer }
  return h('section', { class: 'history', 'data-key': 'history' },
    h('header', {}, h('h2', {}, icon('clock'), 'History'), h('div', { class: 'ranges', role: 'group', 'aria-label': 'Range of the history' },
      [...ranges.keys()].map(r => h('button', { type: 'button', class: 'small', 'aria-pressed': String(r === chosenRange), onclick: () => chooseRange(r) },
        r[0].toUpperCase() + r.slice(1))))),
    whenLoaded(answer, () => renderHistory(path, answer, space)))
}

/**
 * stepsOf puts the points and the events of a response at their steps.
 * @param {any} answer
 * @returns {Steps}
 */
export function stepsOf(answer) {
  const from = Date.parse(answer.from), length = answer.step * 1000
  const place = (/** @type {string} */ t) => Math.floor((Date.parse(t) - from) / length), last = place(answer.to)
  const points = Array.from({ length: last + 1 }), events = new Map()
  for (const p of answer.points) points[place(p.time)] = p
  for (const e of answer.events) {
    const at = Math.min(last, place(e.time))
    events.set(at, [...events.get(at) ?? [], e])
  }
  return { range: answer.range, from, length, points, events }
}

/**
 * renderHistory shows a response. When the cursor moves, only this part of the page is redrawn.
 * @param {string} path
 * @param {any} answer
 * @param {Space} space
 */
function renderHistory(path, answer, space) {
  const steps = stepsOf(answer), at = (cursor.time - steps.from) / steps.length
  const step = cursor.path === path && Number.isInteger(at) && at >= 0 && at < steps.points.length ? at : undefined
  const move = (/** @type {number | undefined} */ to, /** @type {string} */ title) => {
    if (to === step && title === cursor.chart) return
    cursor = { path, time: to === undefined ? 0 : steps.from + to * steps.length, chart: title }
    const place = document.querySelector('.history > div')
    if (place && shownLast.path === path) show(place, renderHistory(path, answer, space))
  }
  const jump = (/** @type {number} */ to) => {
    move(to, 'Latency')
    const plot = /** @type {HTMLElement | null} */ (document.querySelector('[data-key=Latency] .plot'))
    plot?.focus()
  }
  return h('div', {}, slowestNote(steps, jump), longestPauseNote(steps, jump),
    h('div', { class: 'charts' }, [...charts, spaceChart(space)].map(c => chart(c, steps, { step, chart: cursor.chart, move, about: i => describeStep(steps, i) }))),
    h('p', { class: 'hint' }, `Each point stands for ${ranges.get(steps.range)?.step}, and dots mark events. `,
      h('span', { class: 'keys' }, 'The arrow keys move through time, and Page Up and Page Down to events.')),
    eventList(steps, jump))
}

/**
 * ownerName names the guest or the claim that a volume belongs to. It returns nothing if there is none.
 * @param {string} name
 */
function ownerName(name, before = '') {
  const o = volumeNamed(name).belongs_to
  return o ? before + called(o) : ''
}

/** @type {(name: string) => import('./volume_owners.js').Owned} */
const volumeNamed = name => known.answers.get('/v1/status')?.volumes?.find((/** @type {any} */ v) => v.name === name) ?? { name }

/**
 * slowestNote says when the latency was highest, and which volume was the busiest then.
 * @param {Steps} steps
 * @param {(step: number) => void} jump
 */
function slowestNote({ range, from, length, points }, jump) {
  const worst = Math.max(...points.map(p => p?.p99 ?? 0)), at = points.findIndex(p => p?.p99 === worst)
  if (at < 0) return h('p', { class: 'empty' }, 'Nothing was recorded in this time yet. The first values appear within half a minute.')
  if (!worst) return h('p', { class: 'empty' }, 'Nothing was read or written in this time.')
  const [first] = points[at].busiest ?? []
  return h('p', {}, `It was slowest ${range === 'hour' ? 'at' : 'on'} `, h('b', {}, stepTime(range, from + at * length)), ', with a p99 latency of ', h('b', {}, duration(worst)), '. ',
    first ? ['The busiest volume then was ', h('b', {}, nameOf(volumeNamed(first.volume))), ownerName(first.volume, ' of '), `, with ${perSecond(first.iops)} IOPS and ${formatThroughput(first.throughput)}. `] : '',
    smallButton('Show in the charts', () => jump(at)))
}

/**
 * longestPauseNote says when hosts had to wait longest. It returns nothing if they never had to.
 * @param {Steps} steps
 * @param {(step: number) => void} jump
 */
function longestPauseNote({ range, from, length, points }, jump) {
  const longest = Math.max(...points.map(p => p?.standstill ?? 0)), at = points.findIndex(p => p?.standstill === longest)
  return !longest ? '' : h('p', {}, 'The longest I/O pause was ', h('b', {}, duration(longest)), `, ${range === 'hour' ? 'at' : 'on'} `,
    h('b', {}, stepTime(range, from + at * length)), '. ', smallButton('Show the pause', () => jump(at)))
}

/** @param {any} e */
const eventSentence = e => {
  const about = e.volume || e.node
  return capital(about && !names(says(e), about) ? `${about}: ${says(e)}` : says(e))
}

/** @param {any} e */
const dot = e => h('span', { class: `key mark ${e.kind === 'warning-over' ? 'info' : e.level}` })

/**
 * describeStep returns the time of a step, its busiest volumes and its events: as text for a screen reader, and as
 * elements.
 * @param {Steps} steps
 * @param {number} i
 */
function describeStep({ range, from, length, points, events }, i) {
  /** @type {any[]} */
  const busiest = points[i]?.busiest ?? [], happened = events.get(i) ?? []
  const note = !points[i] ? 'Nothing was recorded.' : points[i].standstill ? `I/O paused for ${duration(points[i].standstill)}.` : ''
  return {
    when: stepTime(range, from + i * length),
    text: [note, busiest.length ? `Busiest: ${busiest.map(v => v.volume).join(', ')}.` : '', ...happened.map(eventSentence)].filter(Boolean).join(' '),
    more: [note && h('p', {}, note), busiest.length ? h('p', { class: 'empty' }, 'Busiest volumes') : '',
      busiest.map(v => h('div', {}, h('span', {}, ownerName(v.volume) || nameOf(volumeNamed(v.volume))), h('span', {}, `${perSecond(v.iops)} IOPS, ${formatThroughput(v.throughput)}`))),
      happened.map(e => h('p', {}, dot(e), eventSentence(e)))],
  }
}

/** maxListedEvents is how many events the list has at most. */
const maxListedEvents = 50

/**
 * eventList lists the newest of the events that the charts mark. The time of each moves the cursor there.
 * @param {Steps} steps
 * @param {(step: number) => void} jump
 */
function eventList({ events }, jump) {
  const all = [...events].flatMap(([step, list]) => list.map(e => ({ step, e })))
  return !all.length ? '' : h('details', {}, h('summary', {}, `${count(all.length, 'event')} in this time`),
    all.slice(-maxListedEvents).reverse().map(({ step, e }) => h('p', {}, dot(e),
      h('button', { type: 'button', class: 'small', title: 'Show in the charts', onclick: () => jump(step) }, h('time', { datetime: e.time }, time(e.time))),
      ' ', eventSentence(e))),
    all.length > maxListedEvents ? h('p', {}, h('a', { href: '#/events' }, 'All events')) : '')
}
