// @ts-check
// The page of a volume, and what the page of a share has in common with it.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { shell, time } from './format.js'
import { badge, bar, loading } from './parts.js'
import { asks } from './form.js'
import { card, facts, heading } from './widgets.js'
import { page } from './page_layout.js'
import { scratch } from './space_settings.js'
import { access, reservation } from './access.js'
import { connections } from './connections.js'
import { snapshots } from './snapshots.js'
import { volumeHistory } from './history.js'
import { trace } from './trace.js'
import { shareLoad } from './share_load.js'
import { classOf } from './pool_classes.js'
import { keyFigures, stateOf } from './volume_columns.js'
import { isActive, nameOf, volumeHref } from './volume_owners.js'
import { ownerNote, suspensionNote } from './owner_guard.js'
import { taskBar } from './task_progress.js'
import { backupsOf } from './backup_list.js'
import { guest } from './guest.js'
import { ownWarnings } from './subject_warnings.js'
import { volumeActions } from './volume_actions.js'
import { replicas, singleReplicaNote } from './volume_replicas.js'

/** @import { Import, Status, Volume } from '../api_types.js' */
/** @import { Page, Tab } from './page_layout.js' */

/**
 * volume shows a single volume. Guests have addresses among the volumes.
 * @type {(name: string, scope?: string) => any}
 */
export function volume(name, scope) {
  if (name.startsWith('guest:')) return guest(name.slice('guest:'.length), scope)

  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()

  const v = s.volumes.find(x => x.name === name)
  if (!v) return h('div', {}, heading(name, { back: ['#/volumes', 'Volumes'] }), h('p', {}, 'There is no volume with this name.'))

  // Tasks and events link to shares as if they were volumes.
  if (v.share) return void location.replace(volumeHref(v))

  const { importing } = v
  const summary = () => [importing ? importProgress(v, importing) : isActive(v) && access(v, connections), reservation(v), placement(v, s)]

  return page({ ...volumeFrame(v, s), tabs: [{ name: 'Summary', show: summary }, ...importing ? [] : volumeTabs(v)] })
}

/**
 * volumeFrame has all that lies above the tabs of a volume or a share.
 * @type {(v: Volume, s: Status) => Omit<Page, 'tabs'>}
 */
export const volumeFrame = (v, s) => ({
  title: nameOf(v), href: volumeHref(v), badge: badge(...stateOf(v)),
  says: v.note || (v.share ? 'NFS share' : 'iSCSI volume'),
  sign: v.share ? 'shares' : 'volumes',
  back: v.share ? ['#/shares', 'Shares'] : ['#/volumes', 'Volumes'],
  ...volumeActions(v, s),
  notes: [isActive(v) ? ownerNote(v) : suspensionNote(v), unavailableNote(v), ownWarnings(v.alerts, s),
    isActive(v) && !v.importing && singleReplicaNote(v, s)],
  figures: keyFigures([v], s),
})

/** @type {(v: Volume) => (Tab | false)[]} */
export const volumeTabs = v => [
  { name: 'Snapshots', count: v.snapshot_count, show: () => snapshots(v) },
  isActive(v) && { name: 'Backups', show: () => backupsOf(v) },
  isActive(v) && { name: 'Performance', show: () => [volumeHistory([v]), v.share && shareLoad(v), trace(v)] }]

/** @type {(v: Volume, s: Status, ...moreFacts: any[][]) => any} */
export const placement = (v, s, ...moreFacts) => h('div', { class: 'cards wide', 'data-key': 'where' }, replicas(v, s),
  card('Details', { icon: 'info', class: 'facts' }, facts([
    ...moreFacts,
    ['Served by', server(v, s)],
    ['Class', classOf(v)],
    ['Sector size', !v.share && v.logical_block && `${v.logical_block} bytes`],
    ['Durability', `a write is acknowledged when every replica has it ${v.durability === 'memory' ? 'in memory' : 'on disk'}`],
    ['Clone of', origin(v)],
    ['Scratch', scratch(v)],
    ['Guests', v.guests?.map(textLine)],
    ['Labels', v.labels && Object.entries(v.labels).map(([key, value]) => textLine(`${key}=${value}`))],
    ['Last scrub', v.scrub?.last && new Date(v.scrub.last.ended).toLocaleDateString()]])))

/** @param {string} text */
const textLine = text => h('div', {}, h('bdi', {}, text))

/** @type {(v: Volume, importing: Import) => any} */
const importProgress = (v, { source, active, offset }) => card('Import', { icon: 'info', key: 'import' },
  h('p', {}, 'No host can use this volume until ', h('bdi', {}, source), ` is imported. The last progress was at ${time(active)}.`),
  h('p', {}, bar(`Import of ${v.name}`, offset, v.size)),
  h('p', {}, 'If the import was interrupted, repeat its command, resume the upload, or delete the volume.'))

/** @param {Volume} v */
const unavailableNote = v => v.restoring ? h('section', {}, taskBar(v.restoring, `Restore of ${v.name}`)) : [
  v.reason && h('div', { class: 'note bad' }, v.reason, !v.served && [' ', h('a', { href: '#/repairs' }, 'What can be done')]),
  v.holding && h('p', { class: 'note bad' }, `I/O is paused: ${v.holding}`)]

/**
 * server says which node serves a volume, and why.
 * @type {(v: Volume, s: Status) => any}
 */
const server = (v, s) => [v.served_by || v.served && s.leader || 'no node',
  v.server_reason ? `. It should be ${v.server || v.follows || 'the leader'}, but ${v.server_reason}.`
    : v.follows && ', because its hosts use the home address of this node',
  !!v.follow_wait_seconds && h('p', { class: 'hint' },
    `It has moved three times in ten minutes, and follows its hosts again in ${Math.ceil(v.follow_wait_seconds / 60)} min.`)]

/**
 * origin says which snapshot a clone shares data with, and how it can get data of its own.
 * @param {Volume} v
 */
const origin = v => v.source && [`${v.source.snapshot} of ${v.source.volume}${v.source.deleted ? ' (deleted)' : ''} `,
  v.flatten ? bar(`Flatten ${v.name}`, v.flatten.done, v.flatten.total) : isActive(v) && asks({
    text: 'Flatten', key: `flatten-${v.id}`, title: `Flatten ${v.name}`, danger: false,
    says: `The data that ${v.name} shares with this snapshot is copied, and takes space in the pools then. Guests need not be stopped. The progress is on the page Events.`,
    change: { path: path('volumes', v.name, 'flatten'), body: {} }, cli: `pmsapp clone flatten ${shell(v.name)}` })]
