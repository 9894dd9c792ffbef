// @ts-check
// The view "Maintenance", which has the current warnings and all guides, and the view of a single guide.
import { h } from './dom.js'
import { loading } from './parts.js'
import { want } from './store.js'
import { may } from './roles.js'
import { icon } from './icons.js'
import { heading } from './widgets.js'
import { renderGuide, note } from './guide.js'
import { callingGuide, callOfGuide, guideAt, guideHref, guidesOfNodes } from './guide_links.js'
import { actionButtons, warnings } from './warning_remedies.js'
import { manualFixGuide } from './warning_manual_steps.js'
import { addDisk } from './guide_add_disk.js'
import { forceAll, forceQuorum, forceReplica, freeSpace, replaceDisk, replaceNode } from './guide_repairs.js'
import { moveReplica } from './guide_move_replica.js'
import { addNode, handOver, removeNode } from './guide_nodes.js'
import { maintenance, rollingRestart } from './guide_maintenance.js'
import { rekeyGuide, upgradeGuide } from './guide_rekey_upgrade.js'
import { findNodes } from './guide_force_quorum.js'
import { forceUnexport } from './guide_force_replica.js'
import { backUpGuide, verifyGuide } from './backup_jobs.js'
import { addRepository, scheduleBackups, recoverySheetGuide } from './guide_repository.js'
import { restoreGuide, restoreAll } from './guide_restore.js'
import { restoreGuest } from './guide_restore_guest.js'
import { ransomwareGuide } from './guide_ransomware.js'
import { catalogSheet } from './catalog_sheet.js'
import { diskSheet, encryptDisks, newDiskKey } from './encryption.js'
import { guidesOfPair, standbyGuides } from './standby.js'

/** @import { Guide } from './guide.js' */

const backupGuides = { 'back-up': backUpGuide, restore: restoreGuide, 'restore-guest': restoreGuest, 'restore-all': restoreAll, verify: verifyGuide }
/** repositoryGuides has the guides that are opened only from the pages about backups. */
const repositoryGuides = { 'add-repository': addRepository, sheet: recoverySheetGuide, 'schedule-backups': scheduleBackups }
/** encryptionGuides has those that are opened from the page about nodes. */
const encryptionGuides = { 'encrypt-disks': encryptDisks, 'disk-sheet': diskSheet, 'new-disk-key': newDiskKey, 'catalog-sheet': catalogSheet }

/**
 * guidesBySubject has the guides by their subjects, and then by their names in URLs.
 * @type {Record<string, Record<string, Guide>>}
 */
const guidesBySubject = {
  'Disks and space': { 'replace-disk': replaceDisk, 'add-disk': addDisk, 'make-room': freeSpace, 'move-replica': moveReplica },
  'Nodes': { 'restart-all': rollingRestart, maintenance, 'add-node': addNode, 'replace-node': replaceNode, 'remove-node': removeNode, 'hand-over': handOver,
    upgrade: upgradeGuide, 'new-keys': rekeyGuide },
  'Backups': { ...backupGuides, ransomware: ransomwareGuide },
  'When volumes are unavailable': { 'go-alone': forceQuorum, meet: findNodes, 'force-all': forceAll, force: forceReplica, withdraw: forceUnexport },
}

/** @type {Map<string, Guide>} */
export const guides = new Map([['warning', manualFixGuide(actionButtons)], ...[...Object.values(guidesBySubject), repositoryGuides, encryptionGuides, standbyGuides].flatMap(Object.entries)])

export function repairs() {
  const s = want('/v1/status')
  if (!s || s.refused) return loading()
  const ofPair = Object.fromEntries((s.standby ? guidesOfPair(s.standby) : []).map(name => [name, standbyGuides[name]]))
  return h('div', {}, heading('Maintenance', { says: 'Each guide shows its steps before it changes anything.' }),
    warnings(s) || note('good', 'There are no warnings.'),
    Object.entries({ ...guidesBySubject, 'Standby site': ofPair }).map(([subject, all]) => {
      const allowed = Object.entries(all).filter(([name]) => may(callOfGuide(name)))
      return allowed.length > 0 && h('div', { 'data-key': subject }, h('h2', { class: 'shelf' }, subject), h('ul', { class: 'picks guides' }, allowed.map(([name, g]) =>
        h('li', {}, h('a', { href: guideHref(name) }, icon(g.icon), h('b', {}, g.title), h('span', { class: 'hint' }, g.says))))))
    }))
}

/** @param {string} name */
export function repair(name) {
  const s = want('/v1/status'), guide = guides.get(name)
  if (!guide || !s || s.refused) return repairs()

  return renderGuide(name, guide, s, backFrom(name))
}

/**
 * backFrom returns the address and the name of the guide that has opened a guide, or else of the view that offers it.
 * @type {(name: string) => [string, string]}
 */
function backFrom(name) {
  const address = callingGuide() ?? ''
  const caller = guides.get(guideAt(address))

  if (caller) return [address, caller.title]
  if (name in standbyGuides) return ['#/standby', 'Standby site']
  if (guidesOfNodes.has(name)) return ['#/nodes', 'Nodes and pools']

  return name in backupGuides || name in repositoryGuides ? ['#/backups', 'Backups'] : ['#/repairs', 'Maintenance']
}
