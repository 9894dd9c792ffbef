// @ts-check
// The actions for several volumes or shares at once.
import { h } from './dom.js'
import { change, get, path } from './api.js'
import { want } from './store.js'
import { and, count, shell } from './format.js'
import { notice, sure, typed } from './form.js'
import { opens } from './guide_links.js'
import { bulkAction } from './bulk_action.js'
import { allowed } from './volume_columns.js'
import { called, isActive, nameOf, ownerKey, systemOf } from './volume_owners.js'
import { snapshotting } from './snapshot_form.js'

/** @import { Status, Volume } from '../api_types.js' */

/**
 * together returns the bulk actions that suit volumes and shares alike.
 * @param {Status} status
 * @returns {[string, (chosen: Volume[]) => void, boolean?, ((v: Volume) => boolean)?][]}
 */
export const together = status => [['Snapshot…', (/** @type {Volume[]} */ all) => confirmSnapshot(withoutScratch(all)), false, isActive],
  ...status.backups ? [/** @type {[string, any, boolean, any]} */ (['Back up…', (/** @type {Volume[]} */ all) => confirmBackup(withoutScratch(all), status), false, isActive])] : [], ['Scrub…', confirmScrub]]

/**
 * withoutScratch leaves out the scratch volumes that were selected with their guests, as the page of a guest does.
 * @param {Volume[]} all
 */
function withoutScratch(all) {
  const rest = all.filter(v => !(v.scratch && v.belongs_to))
  return rest.length ? rest : all
}

/** @param {Volume[]} all */
const selectionName = all => all.length === 1 ? nameOf(all[0]) : count(all.length, all[0].share ? 'share' : 'volume')

/**
 * missingDisksWarning warns if some volumes are only a part of the disks of a guest.
 * @param {Volume[]} all
 */
function missingDisksWarning(all) {
  const chosen = new Set(all.map(v => v.id)), owners = new Set(all.map(ownerKey))
  const guests = [...new Set(want('/v1/status').volumes.flatMap((/** @type {Volume} */ v) =>
    v.belongs_to && !v.scratch && !chosen.has(v.id) && owners.has(ownerKey(v)) ? called(v.belongs_to) : []))]
  return guests.length ? h('p', { class: 'note busy' }, `This leaves out other disks of ${guests.length > 3 ? count(guests.length, 'guest') : and(guests)}.`) : ''
}

/** @param {Volume[]} all */
const selectionList = all => h('div', { class: 'many' }, missingDisksWarning(all), h('ul', { tabindex: 0, 'aria-label': 'Volumes' }, all.map(v =>
  h('li', {}, h('b', {}, v.name), v.belongs_to && h('span', { class: 'hint' }, called(v.belongs_to))))))

/**
 * confirmSnapshot asks for confirmation before it makes snapshots of one point in time. That is a single change, which
 * is made for all or for none.
 * @param {Volume[]} all
 */
export const confirmSnapshot = (all, of = selectionName(all), done = () => {}) => sure(`Snapshot of ${of}`,
  ['All snapshots are of the same point in time. Hosts keep running, so the snapshots are crash-consistent.', selectionList(all)],
  { ...snapshotting(all), danger: false, done })

/**
 * confirmBackup asks for confirmation before it begins backups of one point in time.
 * @param {Volume[]} all
 * @param {Status} status
 */
export function confirmBackup(all, status, of = selectionName(all)) {
  const places = (status.backups?.repositories ?? []).filter(r => !r.read_only)
  if (!places.length) return notice(`Back up ${of}`, ['Backups need a repository outside the cluster, which an admin can add.', opens('Add a repository…', 'add-repository')])

  sure(`Back up ${of}`, [`${all.length > 1 ? 'All backups are of the same point in time. ' : ''}The page Backups shows the progress.`, selectionList(all)], {
    key: 'back-up-many', button: 'Back up', danger: false,
    fields: [{ name: 'repository', label: 'Repository', type: 'select', options: places.map(r => [r.name, r.name]) }],
    send: (/** @type {any} */ f) => ({ path: '/v1/backups', body: { volumes: all.map(v => v.name), repository: f.repository } }),
    cli: (/** @type {any} */ f) => `pmsapp backup create ${all.map(v => shell(v.name)).join(' ')} --to ${shell(f.repository)}`,
    done: () => { location.hash = '#/backups' },
  })
}

/** @param {Volume[]} all */
const confirmScrub = all => bulkAction(`Scrub ${selectionName(all)}`,
  ['All data is read from every replica and compared. Corrupt data is repaired from a good replica. Guests need not be stopped. The progress is on the page Events.'],
  all.map(v => ({ name: nameOf(v), run: () => change('POST', path('volumes', v.name, 'scrub'), {}).then(() => 'The scrub was started.'),
    cli: () => `pmsapp volume scrub ${shell(v.name)}` })), { key: 'scrub-many', button: 'Scrub', danger: false })

/**
 * confirmDelete deletes only volumes that nobody manages and no host may use. Each of the others is deleted on its own
 * page, which says who loses it.
 * @param {Volume[]} all
 */
export async function confirmDelete(all) {
  const isFinal = (await get('/v1/space').catch(() => null))?.has_no_trash
  const skip = (/** @type {Volume} */ v) => v.belongs_to ? `It belongs to ${called(v.belongs_to)}. Delete it in ${systemOf(v.belongs_to)}.`
    : !!(v.lun || v.maps?.length) && `It is exported to ${allowed(v)}. Delete it on its own page.`
  const fate = (/** @type {Volume} */ v) => v.scratch ? 'It is a scratch volume, and cannot be restored.'
    : v.restoring ? 'Its restore from a backup is cancelled.' : v.importing ? 'Its import is cancelled.' : isFinal ? 'It cannot be restored.' : 'It goes to the trash.'
  bulkAction(`Delete ${selectionName(all)}`, [isFinal ? 'This is final: the cluster keeps no trash.' : 'You can restore volumes from the trash. There they still take their space in the pools.'], all.map(v => ({
    name: v.name, skip: skip(v), says: fate(v), check: () => get(path('volumes', v.name, 'removal')).then(() => fate(v)),
    run: () => change('DELETE', path('volumes', v.name)).then(() => isFinal || v.scratch || v.restoring || v.importing ? '' : 'It is in the trash.'), cli: () => `pmsapp volume delete ${shell(v.name)}`,
  })), { key: 'delete-many', button: 'Delete', fields: [typed(`delete ${all.filter(v => !skip(v)).length}`)] })
}
