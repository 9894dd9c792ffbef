// Schedules for snapshots: the list, the page of each schedule, and a preview of the snapshots that it would keep.
import { h } from './dom.js'
import { get, path } from './api.js'
import { known, want } from './store.js'
import { ago, and, count, freeName, shell, span } from './format.js'
import { badge, hintLine, listing, loading, press, table, trouble, whenLoaded } from './parts.js'
import { card, facts, heading } from './widgets.js'
import { asks, editing, form, sure } from './form.js'
import { freezeChange, freezeFields, freezeFlag } from './guest_freeze.js'
import { lockChange, lockFields, lockFlag } from './schedule_locks.js'
import { dialogButton } from './dialog.js'
import { rowActions } from './menu.js'
import { mayDeleteForGood } from './roles.js'

const href = x => `#/schedules/${encodeURIComponent(x.name)}`
const day = 86400

/** keeps has the rules that keep snapshots, in their order: [key, label, word]. */
const keeps = [['keep_last', 'Keep last', 'last'], ['keep_hourly', 'Keep hourly', 'hourly'], ['keep_daily', 'Keep daily', 'daily'],
  ['keep_weekly', 'Keep weekly', 'weekly'], ['keep_monthly', 'Keep monthly', 'monthly'], ['keep_yearly', 'Keep yearly', 'yearly']]

const often = [[900, 'Every 15 minutes'], [3600, 'Every hour'], [4 * 3600, 'Every 4 hours'], [12 * 3600, 'Every 12 hours'], [day, 'Every day'], [7 * day, 'Every week, on Monday']]
const every = s => often.find(([n]) => n === s)?.[1] ?? `Every ${s % day ? span(s) : count(s / day, 'day')}`
const at = x => `${every(x.every_seconds)}${x.at ? ` at ${x.at}` : ''}`
const kept = x => keeps.filter(([key]) => x[key]).map(([key, , word]) => `${x[key]} ${word}`).join(', ')

/** when writes a point in time as the clocks in the time zone of the schedule show it. */
function when(t, zone) {
  const style = { dateStyle: 'medium', timeStyle: 'short' }
  try {
    return new Intl.DateTimeFormat(undefined, { ...style, timeZone: zone }).format(new Date(t))
  } catch { // the browser does not know the zone
    return new Intl.DateTimeFormat(undefined, style).format(new Date(t))
  }
}

/** state shows whether a schedule makes its snapshots. */
const state = x => x.paused ? badge('quiet', 'paused') : x.trouble ? badge('bad', 'needs attention') : badge('good', 'active')

/** destinationsOf returns where a schedule sends backups. A guide's proposal for a new one has only backup_to. */
const destinationsOf = x => x?.destinations ?? (x?.backup_to ? [{ repositories: [x.backup_to] }] : [])
const repositoriesIn = x => destinationsOf(x).flatMap(d => d.repositories)

/** destinations shows each destination with the age of its last backup. Disks in rotation are one destination. */
const destinations = x => x.backup_to && destinationsOf(x).map(d => h('div', { class: 'destination' },
  d.repositories.map((name, i) => [i ? ' or ' : '', h('a', { href: `#/backups/${encodeURIComponent(name)}` }, name)]), ' ',
  d.state && (d.state === 'ok' ? badge(x.paused ? 'quiet' : 'good', ago(d.last_run)) : d.state === 'new' ? badge('quiet', 'no backup yet') : badge('bad', d.state))))

/** allSchedules returns the schedules, or none while they are not known. */
export const allSchedules = () => [want('/v1/schedules') ?? []].flat().filter(x => x.name)
const unused = name => freeName(name, allSchedules().map(x => x.name))

/** schedules is the section with all schedules. */
export function schedules() {
  const list = want('/v1/schedules')
  return card('Schedules', { key: 'schedules', icon: 'schedules' }, whenLoaded(list, () => [
    table('Schedules', ['Name', 'State', 'When', 'Keeps', 'Where', ''], list.map(x => ({ key: x.name, cells: [
      [h('a', { href: href(x) }, x.name), hintLine(x.volumes.includes('*') ? 'all volumes' : listing(x.volumes))], state(x), at(x), [kept(x), x.lock_days ? hintLine(`locked for ${count(x.lock_days, 'day')}`) : ''], destinations(x) || 'snapshots in the pools',
      rowActions(x.name, scheduleActions(x))] })),
    'A schedule makes snapshots or backups regularly, and deletes the old ones.')]))
}

export const scheduleActions = x => [runSchedule(x.name, !!x.backup_to), dialogButton(`Change ${x.name}`, () => rules(x), { text: 'Change the schedule' }),
  (x.paused || mayEnd(x)) && pause(x), mayEnd(x) && press('Delete…', () => remove(x), true)]

/** mayEnd tells whether the user may pause or delete a schedule. To end backups or locks counts as deleting for good. */
const mayEnd = x => !(x.backup_to || x.lock_days) || mayDeleteForGood()

export const newScheduleButton = () => dialogButton('Create a schedule', () => rules())

export function schedule(name) {
  const x = want(path('schedules', name))
  if (!x || !want('/v1/status')) return loading() // the form needs the repositories of the status
  if (x.refused) return h('div', {}, h('h1', {}, name), trouble(x.refused), h('a', { href: '#/schedules' }, 'All schedules'))
  return h('div', { 'data-key': x.name }, heading(x.name, { back: ['#/protection', 'Protection'], sign: 'schedules', badge: state(x) },
    scheduleActions(x)),
    x.trouble ? h('p', { class: 'error' }, `${x.trouble}.`) : '',
    facts([['Schedule', `${at(x)}, ${x.zone}`], ['Keeps', kept(x)], ['Backups to', destinations(x)],
      ['Volumes', x.matching_volumes.length ? listing(x.matching_volumes) : 'none: no volume has such a name'],
      ['Locks', x.lock_days ? `each snapshot for ${count(x.lock_days, 'day')}, also in a full pool` : ''],
      ['Guests', x.freeze ? 'are frozen for their snapshots, one at a time' : ''],
      ['Complete until', x.last && x.complete_until ? `${when(x.complete_until, x.zone)}; a volume that has not changed gets no new snapshot` : ''],
      ['Snapshots', x.snapshots ? `${x.snapshots} (newest: ${ago(x.last)})` : 'none yet'], ['Next snapshot', x.next ? when(x.next, x.zone) : '']]))
}

/** numbers returns how many snapshots each rule keeps, from the values of the form. */
const numbers = f => Object.fromEntries(keeps.map(([key]) => [key, Number(f[key]) || 0]))
const body = f => ({ volumes: f.volumes, every_seconds: Number(f.every), at: f.at, zone: f.zone || 'UTC', ...numbers(f) })

/**
 * sentTo returns the part of a request that names the repositories. It is empty if they stay as they are in the schedule
 * x.
 */
const sentTo = (names, x) => names.toSorted().join() === repositoriesIn(x).toSorted().join() ? {} : names.length > 1 ? { destinations: names } : { backup_to: names[0] ?? 'none' }
const sentToFlag = (names, x) => Object.values(sentTo(names, x)).map(to => ` --backup-to ${shell(String(to))}`).join('')

/** word writes an interval as the command line takes it. */
const word = s => s % day === 0 ? `${s / day}d` : s % 3600 === 0 ? `${s / 3600}h` : `${s / 60}m`

const flags = f => `${f.volumes.map(v => ` --volumes ${shell(v)}`).join('') || ' --volumes PATTERN'} --every ${word(Number(f.every))}${f.at ? ` --at ${shell(f.at)}` : ''}` +
  ` --zone ${shell(f.zone || 'UTC')}${keeps.filter(([key]) => Number(f[key])).map(([key]) => ` --${key.replace('_', '-')} ${Number(f[key])}`).join('')}`

/** rulesForm describes the form that the function rules shows. */
function rulesForm(x, proposed, done) {
  const now = x ?? proposed ?? { every_seconds: 3600, keep_last: 3, keep_hourly: 24, keep_daily: 7, keep_weekly: 4, keep_monthly: 6 }
  const options = (often.some(([s]) => s === now.every_seconds) ? often : [...often, [now.every_seconds, every(now.every_seconds)]]).map(([s, text]) => [String(s), text])
  const repositories = (known.answers.get('/v1/status')?.backups?.repositories ?? []).filter(r => !r.read_only || repositoriesIn(now).includes(r.name))
  const number = s => /^\d*$/.test(s) ? '' : 'Type a number.'
  return {
    key: x ? `schedule-${x.name}` : 'schedule', button: x ? 'Save' : 'Create schedule',
    fields: [...x ? [] : [{ name: 'name', label: 'Name', value: now.name, hint: 'Such as guests. The names of its snapshots begin with it.',
      check: s => /^[\w.:-]{1,40}$/.test(s) ? '' : 'Only letters (A to Z), digits and _ - . : are allowed, at most 40.' }],
    { name: 'volumes', label: 'Volumes', type: 'lines', value: now.volumes?.join('\n') ?? '*', check: list => list.length ? '' : 'Type at least one name.',
      hint: 'Names of volumes and shares, one on each line. * stands for any text: vm-* is all whose names begin with vm-, also later ones. Their snapshots are of the same point in time.' },
    { name: 'every', sentAs: 'every_seconds', label: 'Schedule', type: 'select', value: String(now.every_seconds), options },
    { name: 'at', label: 'Time of day', type: 'time', value: now.at ?? '00:00', when: f => Number(f.every) >= day },
    { name: 'zone', label: 'Time zone', value: now.zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone, hint: 'Such as Europe/Berlin' },
    { name: 'to', label: 'Send backups to', type: 'ticks', value: repositoriesIn(now), when: () => repositories.length > 0,
      options: repositories.map(r => [r.name, r.removable ? `${r.name} (rotates with other removable disks)` : r.name]),
      hint: 'With a repository, the rules below say which backups are kept there. The pools then keep only the newest snapshot.' },
    ...freezeFields(x), ...lockFields(x),
    ...keeps.map(([key, label]) => ({ name: key, label, type: 'number', value: now[key] ? String(now[key]) : '', optional: true, check: number }))],
    send: f => ({ path: x ? path('schedules', x.name) : '/v1/schedules', body: { name: f.name, ...body(f), ...sentTo(f.to, x), ...freezeChange(f, x), ...lockChange(f, x) } }),
    cli: f => `pmsapp schedule ${x ? `set ${shell(x.name)}` : `create ${shell(f.name || 'NAME')}`}${flags(f)}${sentToFlag(f.to, x)}${freezeFlag(f, x)}${lockFlag(f, x)}`,
    done,
  }
}

/**
 * rules is the form for a new schedule, or to change the schedule x. Beside it is a preview of the snapshots that will
 * be kept. A new schedule begins with the values of `proposed`.
 */
function rules(x, proposed, done = made => { location.hash = href(made) }) {
  const beside = h('div', { 'aria-live': 'polite' }), describe = now => rulesForm(now, proposed, done)
  const e = form(x ? editing(describe, x, '/v1/schedules', all => all.find(y => y.name === x.name)) : describe())

  let newest = 0
  const look = async () => {
    const mine = ++newest, f = Object.fromEntries([...e.elements].filter(i => i.name).map(i => [i.name, i.value]))
    const { every_seconds: seconds, zone, at } = body({ ...f, volumes: [] })
    const query = new URLSearchParams({ every_seconds: seconds, zone, ...seconds >= day ? { at } : {}, ...numbers(f), ...lockChange(e.values()) })
    const p = await get(`/v1/schedule-preview?${query}`).catch(refused => ({ refused }))
    if (mine === newest) beside.replaceChildren(h('h3', {}, 'What will be kept'), ...(p.refused ? [trouble(p.refused)] : preview(p, zone, e.values().to.length ? 'backup' : 'snapshot')).flat(Infinity))
  }
  e.addEventListener('input', look)
  // A view may make this form anew many times, and only the one that is shown needs a preview.
  queueMicrotask(() => e.isConnected && look())
  return Object.assign(h('div', { class: 'beside', 'data-keep': e.dataset.keep + '-beside' }, e, beside), { follow: newer => e.follow(newer.firstChild) })
}

/** backupSchedule is the form for a schedule that backs up all volumes each night. `other` has other values to begin with. */
export const backupSchedule = (to, done, other = {}) => !want('/v1/schedules') ? loading() : rules(undefined,
  { name: unused('nightly'), every_seconds: day, at: '02:30', keep_daily: 7, keep_weekly: 4, keep_monthly: 12, backup_to: to, ...other }, done)

/** addDestination is the form that adds a repository to the destinations of a schedule. */
export function addDestination(to, some) {
  const all = f => [...repositoriesIn(allSchedules().find(x => x.name === f.schedule)), to]
  return form({
    key: `destination-${to}`, button: 'Add to the schedule', fields: [{ name: 'schedule', label: 'Schedule', type: 'radios', value: some[0].name,
      options: some.map(x => [x.name, x.name, `${at(x)}, to ${and(repositoriesIn(x))}${x.paused ? '; it is paused' : ''}`]) }],
    send: f => ({ path: path('schedules', f.schedule), body: { destinations: all(f) } }), cli: f => `pmsapp schedule set ${shell(f.schedule)}${sentToFlag(all(f))}`,
  })
}

/** proposeSnapshots offers the same schedule as the set-up. */
export function proposeSnapshots() {
  const f = { volumes: ['*'], every: 3600, zone: Intl.DateTimeFormat().resolvedOptions().timeZone, keep_hourly: 24, keep_daily: 7 }
  sure('Make snapshots every hour', 'All volumes keep 24 hourly and 7 daily snapshots, which take as much space as guests overwrite. You can change the schedule later.', {
    key: 'hourly', button: 'Create schedule', danger: false,
    send: () => ({ path: '/v1/schedules', body: { name: unused('hourly'), ...body(f) } }), cli: () => `pmsapp schedule create ${unused('hourly')}${flags(f)}`,
  })
}

/** preview shows which snapshots each volume has after the schedule has run for a long time. */
function preview(p, zone, what) {
  const of = keeps.map(([, , word]) => ({ word, all: p.kept.filter(k => k.rule === word) })).filter(r => r.all.length)
  const moment = k => h('time', { datetime: k.time }, when(k.time, zone))
  return [h('p', {}, `When the schedule has run for long, each volume has ${count(p.kept.length, what)}:`),
    table('What will be kept', ['Kept', 'Newest', 'Oldest'], of.map(({ word, all }) => ({ key: word, cells: [
      `${all.length} ${word}`, moment(all[0]), moment(all.at(-1))] }))),
    p.locked ? h('p', {}, `It also keeps the newest ones while they are locked, up to ${p.locked}.`) : '',
    h('p', { class: 'hint' }, `The next ${what} is made on ${when(p.next[0], zone)}.`)]
}

/** runSchedule is the button that runs a schedule now. */
export const runSchedule = (name, backsUp) => press('Run now…', () => sure(`Run ${name} now`,
  `Its volumes get a ${backsUp ? 'backup' : 'snapshot'}${allSchedules().find(x => x.name === name)?.freeze ? '' : ' of the same point in time'}, which is kept by the rules of the schedule. It can displace that of an earlier run by hand, but no scheduled one.`, {
    key: `schedule-run-${name}`, button: backsUp ? 'Back up' : 'Make snapshots', danger: false,
    send: () => ({ path: path('schedules', name, 'run') }), cli: () => `pmsapp schedule run ${shell(name)}`,
    done: () => { if (backsUp) location.hash = '#/backups' }, // that view shows the job
  }))

const pause = x => asks({ text: x.paused ? 'Resume' : 'Pause', key: `schedule-pause-${x.name}`, title: `${x.paused ? 'Resume' : 'Pause'} ${x.name}`, danger: false,
  says: x.paused ? `${x.backup_to ? 'Backups' : 'Snapshots'} are made and deleted again.`
    : `No ${x.backup_to ? 'backups' : 'snapshots'} are made, and none are deleted, until you resume the schedule.`,
  change: { path: path('schedules', x.name), body: { paused: !x.paused } }, cli: `pmsapp schedule ${x.paused ? 'resume' : 'pause'} ${shell(x.name)}` })

const remove = x => sure(`Delete ${x.name}`, x.backup_to
  ? 'No new backups are made. The existing ones stay until you delete them.'
  : `No new snapshots are made. The ${count(x.snapshots, 'snapshot')} of the schedule stay ` +
    `until you delete them, or a pool becomes full.`, {
  key: `schedule-delete-${x.name}`, button: 'Delete schedule',
  send: () => ({ method: 'DELETE', path: path('schedules', x.name) }), cli: () => `pmsapp schedule delete ${shell(x.name)}`,
  done: () => { location.hash = '#/protection' },
})
