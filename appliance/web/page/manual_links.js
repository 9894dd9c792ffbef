// @ts-check
// The links from the web interface to the manual. A section is named as "PAGE" or "PAGE#anchor", and TestManualLinks
// checks that each one exists.
import { h, visible } from './dom.js'

/** sectionsByView has the section for each view, by the view's address. */
export const sectionsByView = new Map(Object.entries({
  '': 'WEB#the-overview',
  'volumes': 'WEB#lists',
  'shares': 'SHARES',
  'protection': 'WEB#protection',
  'snapshots': 'SNAPSHOTS',
  'schedules': 'SNAPSHOTS#schedules',
  'backups': 'BACKUPS',
  'standby': 'STANDBY',
  'hosts': 'HOSTS',
  'nodes': 'NODES',
  'repairs': 'WEB#guides',
  'events': 'EVENTS',
  'tasks': 'METRICS#tasks',
  'settings': 'USERS#add-a-user-or-a-token',
  'start': 'INSTALL#in-the-browser',
}))

/** sectionsByGuide has the section for each guide, by the guide's name in addresses. */
export const sectionsByGuide = new Map(Object.entries({
  'warning': 'EVENTS',
  'replace-disk': 'RECOVERY#a-disk-has-failed',
  'add-disk': 'NODES#add-a-disk',
  'make-room': 'RECOVERY#a-pool-is-full',
  'move-replica': 'VOLUMES#add-move-or-remove-a-replica',
  'restart-all': 'NODES#maintenance-restart-a-host',
  'maintenance': 'NODES#maintenance-restart-a-host',
  'add-node': 'NODES#add-a-node-or-a-witness',
  'replace-node': 'RECOVERY#a-node-is-dead',
  'remove-node': 'NODES#remove-a-node',
  'hand-over': 'NODES#change-the-leader',
  'upgrade': 'UPGRADE#upgrade-pmsapp',
  'new-keys': 'RECOVERY#a-disk-or-a-node-is-stolen-or-retired',
  'ransomware': 'SNAPSHOTS#after-an-attack',
  'back-up': 'BACKUPS#what-is-backed-up',
  'restore': 'RESTORE#restore-a-volume-or-a-share',
  'restore-guest': 'RESTORE#restore-proxmox-guests',
  'restore-all': 'RESTORE#restore-the-whole-site',
  'verify': 'BACKUPS#verify-backups',
  'go-alone': 'RECOVERY#no-quorum-half-of-the-nodes-or-more-are-dead',
  'force-all': 'RECOVERY#no-quorum-half-of-the-nodes-or-more-are-dead',
  'meet': 'RECOVERY#all-nodes-have-new-addresses',
  'force': 'RECOVERY#both-storage-nodes-were-down',
  'withdraw': 'HOSTS#take-a-volume-from-a-host',
  'add-repository': 'BACKUPS#set-up-backups',
  'sheet': 'BACKUPS#set-up-backups',
  'schedule-backups': 'BACKUPS#set-up-backups',
  'standby-invite': 'STANDBY#pair-the-sites',
  'standby-pair': 'STANDBY#pair-the-sites',
  'standby-move': 'STANDBY#a-planned-move',
  'standby-failover': 'STANDBY#failover',
  'standby-failback': 'STANDBY#failback',
  'encrypt-disks': 'ENCRYPTION#switch-it-on',
  'catalog-sheet': 'BACKUPS#back-up-the-catalog',
  'disk-sheet': 'ENCRYPTION#the-recovery-sheet',
  'new-disk-key': 'ENCRYPTION#a-new-sheet',
}))

/** @param {string} kind */
export const sectionOfWarning = kind => `EVENTS#warning-${encodeURIComponent(kind)}`

/**
 * sectionOfView returns the section for what the page shows.
 * @param {string} view  the first part of the address
 * @param {string} item  the second part
 * @param {string} hash  the whole address, with the choices of a guide
 */
export function sectionOfView(view, item, hash) {
  const kind = view === 'repairs' && item === 'warning' && new URLSearchParams(hash.split('?')[1]).get('kind')
  return kind ? sectionOfWarning(kind) : view === 'repairs' && sectionsByGuide.get(item) || sectionsByView.get(view) || ''
}

/**
 * manualHref returns the URL of a section, or of another file of the manual. That of '' has the contents.
 * @param {string} section
 */
export const manualHref = section => `/manual/${section.replace(/^[A-Z]+/, '$&.html')}`

/**
 * manualLink links to a section. It opens another tab, so that what the user has typed stays.
 * @type {(section: string, label: any, props?: object) => HTMLElement}
 */
export const manualLink = (section, label, props) => h('a', { href: manualHref(section), target: '_blank', ...props }, label)

/**
 * citation matches the path of a file of the manual, with the heading that is named before or after it. Events of
 * earlier releases have another path, and always a heading.
 */
const citation = /("([^"]+)" in )?(?:\/usr\/share\/doc\/pmsapp|(docs))\/(?:([A-Z]+)\.md|(pmsapp\.example\.toml))(?= has the steps, under "([^"]+)"|)/g

/** @param {string} title  of a heading */
const anchorOf = title => title.toLowerCase().replaceAll(' ', '-').replace(/[^\p{L}\p{N}_-]/gu, '')

/**
 * withLinks shows a message, with links instead of the paths by which it cites the manual.
 * @param {string} [message]
 * @returns {string | HTMLElement}
 */
export function withLinks(message = '') {
  let end = 0
  const parts = []
  for (const match of message.matchAll(citation)) {
    const [whole, lead, before, isRelative, page, file, after] = match, title = before ?? after
    if (isRelative && !title) continue // it may be a user's file
    parts.push(message.slice(end, match.index), lead,
      file ? manualLink(file, file) : manualLink(title ? `${page}#${anchorOf(title)}` : page, `${page} in the manual`))
    end = match.index + whole.length
  }
  return parts.length ? h('span', {}, parts, message.slice(end)) : visible(message)
}
