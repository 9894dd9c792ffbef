// @ts-check
// The list of recovery points, and the test clone of a volume in one of them.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { ago, bytes, freeName, shell, time } from './format.js'
import { badge, hintLine, listing, press, table, whenLoaded } from './parts.js'
import { asks, sure } from './form.js'
import { card } from './widgets.js'
import { overSubscription } from './room.js'
import { volumeHref } from './volume_owners.js'
import { instant, pairOf } from './standby_state.js'
import * as rules from './rules.js'
import { rowActions } from './menu.js'

/** @import { Status, Values, Volume } from './guide.js' */
/** @import { Point } from './standby_state.js' */

/** @type {Record<string, string>} */
export const pinReasons = { 'before-failback': 'what this site had before the failback', 'volume-deleted': 'the last point of a deleted volume',
  'before-rollback': 'what this site had before it went to another point', 'volume-forced': 'the last point before a volume was forced' }

/** @param {Point} x */
export const wholeBadge = x => x.whole ? badge('good', 'whole') : badge('busy', 'partial')

/**
 * newestFirst returns the points in a response of GET /v1/standby.
 * @type {(answer: {points?: Point[]} | null) => Point[]}
 */
export const newestFirst = answer => answer?.points?.toReversed() ?? []

/**
 * recoveryPoints lists the points that this site has. A primary has some only if it has been the standby.
 * @param {Status} s
 */
export function recoveryPoints(s) {
  const answer = want('/v1/standby'), all = newestFirst(answer), { role } = pairOf(s), copies = s.volumes.filter(v => v.standby_of)
  if (!all.length && role !== 'standby') return ''
  return card('Recovery points', { icon: 'snapshot', key: 'points' }, whenLoaded(answer, () =>
    table('Recovery points', ['Time', 'Age', 'State', 'Volumes', 'Size', 'Pinned', ''], all.map(x => ({ key: x.name, cells: [
      h('div', {}, time(x.time), hintLine(x.name)), ago(x.time),
      [wholeBadge(x), x.behind && hintLine(x.only ? 'Only: ' : 'Behind: ', listing(x.only ?? x.behind.map(b => b.volume)))],
      String(x.volumes), [bytes(x.bytes ?? 0), x.needs_space && hintLine('Going back may need space for: ', listing(x.needs_space))],
      x.pinned ? pinReasons[x.pinned] ?? x.pinned : '',
      rowActions(x.name, copies.length ? press('Test clone…', () => testClone(x, copies, s), false) : '', role === 'promoting' ? '' : deleteButton(x))] })),
    'The first recovery point appears when the first copy is complete.')))
}

/** @param {Point} x */
const deleteButton = x => asks({ text: 'Delete', key: `point-delete-${x.name}`, title: `Delete ${x.name}`,
  says: [`The data that only the point of ${instant(x.time)} has is destroyed. The other points stay.`, ...x.pinned ? [`It is ${pinReasons[x.pinned] ?? 'pinned'}.`] : []],
  change: { method: 'DELETE', path: path('standby', 'points', x.name) }, cli: `pmsapp standby delete ${shell(x.name)}` })

/**
 * testClone asks for a volume, and clones it as it was at a point. The request has this site's name of the copy, which
 * is the same in all points, and cannot be that of another volume.
 * @type {(x: Point, copies: Volume[], s: Status) => void}
 */
function testClone(x, copies, s) {
  const missing = new Set(x.behind?.filter(b => !b.time).map(b => b.volume)), space = overSubscription()
  const options = copies.filter(v => !missing.has(v.standby_of ?? '')).map(v => [v.name, v.standby_of ?? '']).sort((a, b) => a[1].localeCompare(b[1]))
  sure(`Test clone of ${x.name}`, [`The clone has the content of ${instant(x.time)}. It is an ordinary volume or share, which you can export to a host, and delete afterwards.`,
    'It takes space only for what changes in it, and the copying from the primary goes on.'], {
    key: `point-clone-${x.name}`, button: 'Create clone', danger: false, more: space.more,
    fields: [{ name: 'source', label: 'Volume', type: 'select', options },
      { name: 'name', label: 'Name of the clone', value: freeName('test', s.volumes.flatMap(v => [v.name, v.standby_of])), check: (/** @type {string} */ name) =>
        rules.volumeName(name) || (copies.some(v => v.standby_of?.toLowerCase() === name.toLowerCase()) ? 'A failover needs this name. Choose another one.' : '') }, space.field],
    send: (/** @type {Values} */ f) => ({ path: '/v1/clones', body: { source: f.source, snapshot: x.name, name: f.name, ...space.body(f) } }),
    cli: (/** @type {Values} */ f) => `pmsapp clone create ${shell(f.source)} ${shell(x.name)} ${shell(f.name || 'NAME')}${space.flag(f)}`,
    done: (/** @type {Volume} */ made) => { location.hash = volumeHref(made) },
  })
}
