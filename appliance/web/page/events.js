import { h } from './dom.js'
import { found, redraw, want } from './store.js'
import { ago, time } from './format.js'
import { table } from './parts.js'
import { icon } from './icons.js'
import { choose, query } from './list.js'
import { heading } from './widgets.js'

/** names tells whether a text contains a name as a whole word: a text about vm10 does not name vm1. */
export const names = (text, name) => (text.match(/[a-z0-9]([\w.-]*\w)?/gi) ?? []).includes(name)

/**
 * newest returns events with the newest first, and gives each a key. Events that the cluster recorded together have the
 * same index, so the key also has a number.
 */
export function newest(list) {
  let n = 0
  return [...list].reverse().map((e, i, all) => ({ ...e, key: `${e.index}.${n = all[i - 1]?.index === e.index ? n + 1 : 0}` }))
}

/**
 * alike joins events of the same minute that differ only in their volume. When a node fails, there is such an event for
 * each volume.
 */
function alike(list) {
  const first = new Map()
  return list.filter(e => {
    const form = [e.kind, e.node, ...e.text.split(/([a-z0-9](?:[\w.-]*\w)?)/i).filter(w => w !== e.volume)].join(), had = first.get(form)
    if (had && new Date(had.time) - new Date(e.time) < 60_000) {
      had.others = (had.others ?? 0) + 1
      return false
    }
    first.set(form, e)
    return true
  })
}

/**
 * says returns the text of an event. When a warning ends, the event has the warning's own text, so that it would read
 * like a new warning.
 */
export const says = e => e.kind === 'warning-over' ? `this warning is over: ${e.text}` : e.text

/** what shows the text of an event. In brief, it first names the volume or node if the text does not. */
function what(e, brief) {
  const text = says(e), of = brief && [e.volume, e.node].find(name => name && !names(text, name))
  return [of && `${of}: `, text, e.others && ` (and ${e.others} similar event${e.others > 1 ? 's' : ''})`].filter(Boolean).join('')
}

/** sign shows how severe an event is. */
function sign(e) {
  const [name, kind] = e.kind === 'warning-over' ? ['check', 'good'] : { critical: ['cross', 'bad'], warning: ['warning', 'busy'] }[e.level] ?? ['info', '']
  return h('span', { class: kind, role: 'img', 'aria-label': e.kind === 'warning-over' ? 'over' : e.level ?? 'info' }, icon(name))
}

/**
 * eventList shows events, the newest first. In brief, it shows only the last six, without the columns that only help a
 * search.
 */
export function eventList(list, brief) {
  if (!list) return h('p', {}, 'Loading …')
  if (list.refused) return h('p', {}, 'The events cannot be read now.')
  const all = found.get('Events') ? newest(list) : alike(newest(list))
  return table('Events', ['Time', 'Event', 'Node or volume', 'Kind'], (brief ? all.slice(0, 6) : all).map(e => ({
    key: e.key, cells: [h('time', { datetime: e.time, title: brief ? time(e.time) : ago(e.time) }, brief ? ago(e.time) : time(e.time)), h('span', { class: 'event' }, sign(e), what(e, brief)),
      ...brief ? ['', ''] : [[e.node, e.volume].filter(Boolean).join(', '), e.kind]] })), 'There are no events yet.', brief ? 0 : list.length)
}

/** technical says whether the view of all events shows those that only engineers need. */
let technical = false

/** levels has the filters of that view: the name in the address, the text, and the levels that it leaves. */
const levels = [['', 'All'], ['problems', 'Problems', ['warning', 'critical']], ['critical', 'Critical', ['critical']]]

export function events() {
  const list = want('/v1/events?limit=500'), [only, , left] = levels.find(([name]) => name === new URLSearchParams(query()).get('only')) ?? levels[0]
  const filter = h('div', { class: 'ranges', role: 'group', 'aria-label': 'Level of the events' }, levels.map(([name, text]) =>
    h('button', { type: 'button', class: 'small', 'aria-pressed': String(name === only), onclick: () => choose({ only: name }) }, text)))
  const toggle = h('input', { type: 'checkbox', id: 'technical', checked: technical, onchange: e => { technical = e.target.checked; redraw() } })
  return h('div', {}, heading('Events', {}, h('label', {}, toggle, ' Show technical events'), filter),
    h('section', {}, eventList(Array.isArray(list) ? list.filter(e => (technical || !e.technical) && (!left || left.includes(e.level))) : list)))
}
