import { h } from './dom.js'
import { found, want } from './store.js'
import { ago, bytes, time } from './format.js'
import { table } from './parts.js'

/** command matches the text of a command. It begins with the name of who gave it (api.Caller). */
const command = /^(user \S+|token \S+|the admin token|the token of node \S+|somebody at \S+) (.*?)(?: \((.*?)\))?(?:: this failed: (.*))?$/

/**
 * told splits the text of a command, such as "user anna makes a volume (POST /v1/volumes, name vm1)", into who, what,
 * call and, if the command has failed, the reason.
 */
export function told(text) {
  const m = command.exec(text)
  return m ? [m[1], m[2], m[3]?.replace(/\bsize (\d+)/, (_, n) => `size ${bytes(Number(n))}`), m[4]] : ['', text, '']
}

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

/**
 * what shows the text of an event. For a command, it shows the call below that. In brief, it first names the volume or
 * node if the text does not.
 */
function what(e, brief) {
  const [who, does, call, why] = e.kind === 'command' ? told(e.text) : ['', says(e), '']
  const of = brief && [e.volume, e.node].find(name => name && !names(does, name))
  return [[of && `${of}: `, who && `${who} `, does, why && `: this failed: ${why}`, e.others ? ` (and ${e.others} similar ${e.others === 1 ? 'event' : 'events'})` : ''].filter(Boolean).join(''),
    call && !of ? h('div', { class: 'hint' }, call) : '']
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
    key: e.key, cells: [h('time', { datetime: e.time, title: time(e.time) }, ago(e.time)), what(e, brief),
      ...brief ? ['', ''] : [[e.node, e.volume].filter(Boolean).join(', '), e.kind]] })), 'There are no events yet.', brief ? 0 : list.length)
}

export function events() {
  return h('div', {}, h('h1', {}, 'Events'), eventList(want('/v1/events?limit=500')))
}
