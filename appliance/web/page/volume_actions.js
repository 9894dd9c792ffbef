// @ts-check
// What can be done to a volume or a share. Its page, its row in a list and the search offer the same.
import { h } from './dom.js'
import { icon } from './icons.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and, bytes, shell } from './format.js'
import { press } from './parts.js'
import { asks, form, notice, sure, typed } from './form.js'
import { dialogButton } from './dialog.js'
import { controlsIn, menuButton } from './menu.js'
import { tabHref } from './page_layout.js'
import { primary, withSign } from './widgets.js'
import { exportButton } from './access.js'
import { allowButton, ownerButton } from './share_access.js'
import { connected } from './sessions.js'
import { clone } from './snapshots.js'
import { snapshotting } from './snapshot_form.js'
import { changeClass } from './pool_classes.js'
import { isActive, isGuest, nameOf, ownerKey, titleOf, volumeHref } from './volume_owners.js'
import { guarded, whose } from './owner_guard.js'
import { resumeUpload } from './volume_upload.js'
import { confirmDownload } from './download.js'
import { confirmBackup } from './volume_bulk_actions.js'
import { guestActions } from './guest.js'
import { addReplicaButton } from './volume_replicas.js'
import { durabilityButton, labelsButton, noteButton, renameButton, resizeButton, serverButton, useButton } from './volume_settings.js'

/** @import { Share, Snapshot, Status, Volume } from '../api_types.js' */

/**
 * volumeActions returns the frequent actions and the others. Those that need a share's rules are offered only for a
 * Share, because the status lacks the rules.
 * @type {(v: Volume | Share, s: Status) => {toolbar: any[], menu: any[]}}
 */
export function volumeActions(v, s) {
  if (v.standby_of) return { toolbar: [scrubButton(v)], menu: [addReplicaButton(v, s), changeClass(v, s), isLeftOver(v, s) && deleteButton(v)] }
  if (!isActive(v)) return { toolbar: [], menu: [] }
  if (v.importing) return { toolbar: [primary(resumeButton(v)), deleteButton(v)], menu: [] }

  const free = !guarded(v)
  const share = 'rules' in v && v

  return {
    toolbar: [
      primary(withSign('snapshot', snapshotButton(v))),
      free && withSign('resize', resizeButton(v)),
      free && withSign('hosts', v.share ? share && allowButton(share) : exportButton(v)),
      withSign('backups', press('Back up…', () => confirmBackup([v], s)))],
    menu: [
      !v.share && [
        press('Copy…', () => clone(v, undefined, true)),
        press('Download…', () => confirmDownload(v.name, v.size, undefined, v.logical_block)),
        free && renameButton(v)],
      noteButton(v), free && labelsButton(v), addReplicaButton(v, s), changeClass(v, s),
      v.share ? share && ownerButton(share) : [serverButton(v, s), useButton(v), durabilityButton(v)],
      scrubButton(v), free && deleteButton(v)],
  }
}

/**
 * volumeRowActions has the button for a snapshot, and a menu with all actions. The row of a guest stands for all its
 * disks, whatever the search hides.
 * @type {(v: Volume, s: Status, isGroup: boolean) => any}
 */
export function volumeRowActions(v, s, isGroup) {
  const isWholeGuest = isGroup && isGuest(v.belongs_to)
  const name = isWholeGuest ? titleOf(v) : nameOf(v)
  const all = controlsIn(isWholeGuest ? guestActions(s.volumes.filter(x => x.belongs_to?.id === v.belongs_to?.id && ownerKey(x) === ownerKey(v)), s)
    : Object.values(volumeActions(v, s)))
  const snapshot = all.length > 0 && isActive(v) && !v.importing &&
    h('button', { type: 'button', class: 'small plain sign-only', title: 'Snapshot', 'aria-haspopup': 'dialog', 'aria-label': `Snapshot of ${name}`, onclick: all[0].onclick }, icon('snapshot'))

  return h('div', { class: 'row actions single' }, snapshot, menuButton(name, all))
}

/**
 * isLeftOver tells whether a standby volume can be deleted, because neither a primary nor a recovery point needs it.
 * That costs a request, so only its own page asks.
 * @type {(v: Volume, s: Status) => boolean}
 */
const isLeftOver = (v, s) => location.hash.split('?')[0] === volumeHref(v) && !['standby', 'promoting'].includes(s.standby?.role ?? '') &&
  !!want(path('volumes', v.name, 'snapshots'))?.every?.((/** @type {Snapshot} */ x) => x.by !== 'recovery-point')

/** @param {Volume} v */
const resumeButton = v => dialogButton(`Resume the upload of ${v.name}`, () => resumeUpload(v), { text: 'Resume the upload' })

/** @param {Volume} v */
const snapshotButton = v => dialogButton(`Snapshot of ${v.name}`,
  () => form({ ...snapshotting([v]), done: () => { location.hash = tabHref(volumeHref(v), 'Snapshots') } }), { text: 'Snapshot' })

/** @param {Volume} v */
const scrubButton = v => asks({ text: 'Scrub', key: `scrub-${v.id}`, title: `Scrub ${nameOf(v)}`, danger: false,
  says: 'All data is read from every replica and compared. Corrupt data is repaired from a good replica. Guests need not be stopped. The progress is on the page Events.',
  change: { path: path('volumes', v.name, 'scrub'), body: {} }, cli: `pmsapp volume scrub ${shell(v.name)}` })

/** @param {Volume | Share} v */
const deleteButton = v => press('Delete…', () => 'rules' in v && v.rules.length && isActive(v)
  ? notice(`${v.name} has clients`, 'To delete the share, remove all its clients first.') : confirmDelete(v), true)

/**
 * confirmDelete asks before it deletes a volume with its exports, or a share.
 * @param {Volume} v
 */
async function confirmDelete(v) {
  const space = await get('/v1/space').catch(() => null)
  const kind = v.share ? 'share' : 'volume'
  const isExported = !!v.lun || !!v.maps?.length
  const fate = v.scratch ? `This is a scratch ${kind}: it does not go to the trash, and you cannot restore it.`
    : v.restoring ? `Its restore is cancelled, and the ${kind} does not go to the trash. The backup stays.`
      : v.importing ? 'Its import is cancelled, and the volume does not go to the trash. The image stays.'
        : space?.has_no_trash ? `This is final: the cluster keeps no trash, so you cannot restore the ${kind}.`
          : `The ${kind} goes to the trash, from where you can restore it. There it still takes its space in the pools.`

  sure(`Delete ${v.name}`, [...whose(v), `${bytes(v.size)} on ${and(v.replicas.map(r => r.node)) || 'no node'}.`,
    ...isExported ? [['Hosts that use it lose this disk at once, and their guests get I/O errors. ', connected(v)]] : [], fate], {
    key: `delete-${v.id}`, button: `Delete ${kind}`, fields: [typed(v.name)],
    send: () => ({ method: 'DELETE', path: path(`${kind}s`, v.name) + (isExported ? '?unexport=1' : '') }),
    cli: () => `pmsapp ${kind} delete ${shell(v.name)}${isExported ? ' --unexport' : ''}`,
    done: () => { location.hash = `#/${kind}s` },
  })
}
