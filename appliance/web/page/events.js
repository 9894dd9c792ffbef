import { h } from './dom.js'
import { found } from './store.js'
import { ago, time } from './format.js'
import { loading, table } from './parts.js'
import { icon } from './icons.js'
import { withLinks } from './manual_links.js'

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
 * alike joins events of the same minute that differ only in their volume and its guest. When a node fails, there is such an event for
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
 * says returns the summary of an event, which has the headline's names, or else its text. For a warning's end, earlier
 * releases have stored only the warning's own text, which would read like a new warning.
 */
export function says(e) {
  const summary = e.arguments?.summary
  if (e.kind !== 'warning-over') return summary ?? e.text
  return summary ? `resolved: ${summary}` : `warning cleared: ${e.text}`
}

/** what shows the text of an event. It first names the volume or node if the text does not. */
function what(e) {
  const text = says(e), of = !e.arguments?.subject_type && [e.volume, e.node].find(name => name && !names(text, name))
  return [of && `${of}: `, text, e.others && ` (and ${e.others} similar event${e.others > 1 ? 's' : ''})`].filter(Boolean).join('')
}

/** sign shows how severe an event is. */
function sign(e) {
  const [name, kind] = e.kind === 'warning-over' ? ['check', 'good'] : { critical: ['cross', 'bad'], warning: ['warning', 'busy'] }[e.level] ?? ['info', '']
  return h('span', { class: kind, role: 'img', 'aria-label': e.kind === 'warning-over' ? 'cleared' : e.level ?? 'info' }, icon(name))
}

/** eventList shows events, the newest first. In brief, it shows only the last six. A search also shows and finds their kinds. */
export function eventList(list, brief) {
  if (!list) return loading()
  if (list.refused) return h('p', {}, 'The events cannot be read now.')
  const all = found.get('Events') ? newest(list) : alike(newest(list))
  return table('Events', ['Time', 'Event', 'Kind'], (brief ? all.slice(0, 6) : all).map(e => ({
    key: e.key, cells: [h('time', { datetime: e.time, title: brief ? time(e.time) : ago(e.time) }, brief ? ago(e.time) : time(e.time)), h('div', {}, h('span', { class: 'event' }, sign(e), withLinks(what(e))),
      !brief && e.kind === 'warning' && e.arguments?.why ? h('details', {}, h('summary', {}, 'Details'), withLinks(e.arguments.why)) : ''),
      found.get('Events') ? h('span', { class: 'hint' }, [e.kind, e.node].filter(Boolean).join(', ')) : ''] })), 'There are no events yet.', brief ? 0 : list.length)
}
