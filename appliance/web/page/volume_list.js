// @ts-check
// The list of volumes, grouped by guest or claim.
import { h } from './dom.js'
import { loading } from './parts.js'
import { want } from './store.js'
import { bytes, count } from './format.js'
import { dailyWork, may } from './roles.js'
import { dialogButton } from './dialog.js'
import { heading, nothing, primary, withSign } from './widgets.js'
import { list } from './list.js'
import { allowed, columns, filters, loadRange, sum, textOf } from './volume_columns.js'
import { isActive, isGuest, nameOf, ownerKey, titleOf } from './volume_owners.js'
import { confirmDelete, together } from './volume_bulk_actions.js'
import { trash } from './trash.js'
import { isLoaded, later } from './view_loader.js'
import { create } from './volume_form.js'

/** @import { Status, Volume } from '../api_types.js' */

// The list does not wait for the modules of its other dialogs.
const uploadImage = later('volume_upload.js', 'uploadImage')
const raiseReplicasButton = later('volume_replicas.js', 'raiseReplicasButton')
const volumeRowActions = later('volume_actions.js', 'volumeRowActions')

/** volumes shows the list of volumes, without shares. */
export function volumes() {
  /** @type {Status | null} */
  const s = want('/v1/status')
  const hosts = want('/v1/hosts') // the form offers the hosts
  if (!s) return loading()

  const all = s.volumes.filter(v => !v.share)
  const access = (/** @type {Volume} */ v) => [v.standby_of ? 'copy from the primary site' : `for ${allowed(v)}`, v.class].filter(Boolean).join(' · ')
  const toolbar = [isLoaded('volume_replicas.js') && raiseReplicasButton(s), isLoaded('volume_upload.js') && dialogButton('Upload a disk image', () => uploadImage(s)),
    hosts && primary(withSign('plus', dialogButton('Create a volume', () => create(s))))]

  return h('div', {}, heading('Volumes', { says: summary(all) }, toolbar),
    h('section', { 'data-key': 'volumes' }, !all.length ? nothing('volumes', 'There are no volumes yet. A volume is a disk that hosts use by iSCSI. Its data is copied to several nodes.')
      : list(all, { caption: 'Volumes', key: v => v.id, name: (v, line) => line.group ? titleOf(v) : nameOf(v), group: ownerKey,
        text: v => `${textOf(v)} ${v.belongs_to ? '' : allowed(v)}`, columns: [...columns(s, access), menuColumn(s)], filters: filters(s), tools: loadRange(),
        actions: [...together(s), ['Delete…', confirmDelete, true, isActive]] })),
    trash())
}

/** @type {(s: Status) => import('./list.js').Column<Volume>} */
export const menuColumn = s => ({ head: '', class: 'row-menu',
  cell: (v, _, line) => may(dailyWork) && (isLoaded('volume_actions.js') ? volumeRowActions(v, s, !!line.group && !line.inner) : h('div', {})) })

/** @param {Volume[]} all */
function summary(all) {
  const owners = (/** @type {boolean} */ guests) => new Set(all.filter(v => v.belongs_to && isGuest(v.belongs_to) === guests).map(ownerKey)).size
  const used = sum(all, v => v.used), kept = sum(all, v => v.snapshots)
  return all.length ? [count(all.length, 'volume'), owners(true) && count(owners(true), 'guest'), owners(false) && count(owners(false), 'claim'),
    used && `${bytes(used)} used`, kept && `${bytes(kept)} in snapshots`].filter(Boolean).join(' · ') : ''
}
