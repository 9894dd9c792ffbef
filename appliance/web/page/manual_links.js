// @ts-check
// The links from the web interface to the manual. A section is named as "PAGE" or "PAGE#anchor", and TestManualLinks
// checks that each one exists.
import { h } from './dom.js'

/** sectionsByView has the section for each view, by the view's address. */
export const sectionsByView = new Map(Object.entries({
  '': 'MONITORING#the-web-interface',
  'volumes': 'WEB#lists',
  'shares': 'SHARES',
  'protection': 'WEB#protection',
  'snapshots': 'SNAPSHOTS',
  'schedules': 'SNAPSHOTS#schedules',
  'backups': 'BACKUPS',
  'standby': 'STANDBY',
  'hosts': 'HOSTS',
  'nodes': 'COMMANDS#replacing-and-removing',
  'repairs': 'RECOVERY#in-the-web-interface',
  'events': 'EVENTS',
  'tasks': 'MONITORING#tasks',
  'settings': 'INSTALL#users-roles-and-tokens',
  'start': 'INSTALL#in-the-browser',
}))

/** sectionsByGuide has the section for each guide, by the guide's name in addresses. */
export const sectionsByGuide = new Map(Object.entries({
  'warning': 'EVENTS',
  'replace-disk': 'RECOVERY#a-disk-has-failed',
  'add-disk': 'INSTALL#pools-on-block-devices',
  'make-room': 'RECOVERY#a-pool-is-full',
  'move-replica': 'COMMANDS#replicas',
  'restart-all': 'RECOVERY#maintenance',
  'maintenance': 'RECOVERY#maintenance',
  'add-node': 'INSTALL#first-cluster',
  'replace-node': 'RECOVERY#a-node-is-dead',
  'remove-node': 'COMMANDS#replacing-and-removing',
  'hand-over': 'COMMANDS#the-leader',
  'upgrade': 'INSTALL#upgrade',
  'new-keys': 'RECOVERY#a-disk-or-a-node-is-stolen-or-retired',
  'back-up': 'BACKUPS#what-is-backed-up',
  'restore': 'BACKUPS#restore',
  'restore-guest': 'PROXMOX#restore-guests',
  'restore-all': 'BACKUPS#restore-the-whole-site',
  'verify': 'BACKUPS#checks',
  'go-alone': 'RECOVERY#no-quorum-one-of-two-nodes-is-dead',
  'meet': 'RECOVERY#all-nodes-have-new-addresses',
  'force': 'RECOVERY#both-storage-nodes-were-down',
  'withdraw': 'HOSTS#take-a-volume-from-a-host',
  'add-repository': 'BACKUPS#quick-start',
  'sheet': 'BACKUPS#quick-start',
  'schedule-backups': 'BACKUPS#quick-start',
  'standby-invite': 'STANDBY#pair-the-sites',
  'standby-pair': 'STANDBY#pair-the-sites',
  'standby-move': 'STANDBY#a-planned-move',
  'standby-failover': 'STANDBY#failover',
  'standby-failback': 'STANDBY#failback',
  'encrypt-disks': 'ENCRYPTION#switch-it-on',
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
  return parts.length ? h('span', {}, parts, message.slice(end)) : message
}
