// @ts-check
// The page of a share.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { count } from './format.js'
import { loading, sentence, trouble } from './parts.js'
import { may } from './roles.js'
import { heading } from './widgets.js'
import { page } from './page_layout.js'
import { nfsOn } from './nfs_enable.js'
import { placement, volumeFrame, volumeTabs } from './volumes.js'
import { isActive } from './volume_owners.js'
import { clients, locks } from './share_access.js'
import { users } from './share_quotas.js'
import { files } from './share_files.js'
import { liveFiles, liveFilesHref } from './share_live_files.js'

/** @import { Share, Status } from '../api_types.js' */

/**
 * share shows a single share. If the address goes on, it names a folder as it is now, or in a snapshot or a backup.
 * @type {(name: string, kind?: string, ...rest: string[]) => any}
 */
export function share(name, kind = '', ...rest) {
  /** @type {Share | {refused: Error} | null} */
  const found = want(path('shares', name))
  /** @type {Status | null} */
  const status = want('/v1/status')
  if (!found || !status) return loading()

  // A backup has files even if its share is gone.
  const folder = kind === 'files' ? liveFiles(name, rest.filter(Boolean)) : rest.length > 0 && files(name, kind, ...rest)
  if ('refused' in found) return h('div', {}, heading(name, { back: ['#/shares', 'Shares'] }), folder || trouble(found.refused))

  const s = { ...found, share: true }
  const frame = volumeFrame(s, status)
  const hasFiles = !!folder || may('GET /v1/shares/{name}/files') && isActive(s) && !s.restoring

  return page({
    ...frame,
    notes: [frame.notes, isActive(s) && (s.servers.length ? s.warnings?.map(text => h('p', { class: 'note bad' }, sentence(text))) : nfsOn(status))],
    chosen: folder ? 'Files' : undefined,
    tabs: [{ name: 'Summary', show: () => summary(s, status) }, hasFiles && { name: 'Files', href: liveFilesHref(s.name), show: () => folder }, ...volumeTabs(s)],
  })
}

/** @type {(s: Share, status: Status) => any} */
const summary = (s, status) => !isActive(s) ? placement(s, status) : [clients(s), locks(s), users(s), placement(s, status,
  ['Path', s.path], ['Content', s.used || s.files > 1 ? count(s.files, 'file') : 'The share is empty.'], ['Top folder', s.owner && `owner ${s.owner}, mode ${s.mode}`])]
