// @ts-check
// The list of shares, and the form for a new one.
import { h } from './dom.js'
import { want } from './store.js'
import { count, parseSize, shell } from './format.js'
import { loading, trouble } from './parts.js'
import { form } from './form.js'
import { dialogButton } from './dialog.js'
import * as rules from './rules.js'
import { heading, nothing, primary, withSign } from './widgets.js'
import { list } from './list.js'
import { nfsOn } from './nfs_enable.js'
import { columns, filters, loadRange, textOf } from './volume_columns.js'
import { ownerKey, volumeHref } from './volume_owners.js'
import { together } from './volume_bulk_actions.js'
import { trash } from './trash.js'
import { replicasField } from './volume_form.js'
import { menuColumn } from './volume_list.js'
import { everybody, ownerFields, ownerFlags } from './share_access.js'
import { overSubscription } from './room.js'
import { newClass } from './pool_classes.js'

/** @import { Share, Status, Volume } from '../api_types.js' */
/** @import { Values } from './guide.js' */

export function shares() {
  /** @type {Share[] | {refused: Error} | null} */
  const answer = want('/v1/shares')
  /** @type {Status | null} */
  const s = want('/v1/status')
  if (!answer || !s) return loading()
  if ('refused' in answer) return trouble(answer.refused)

  /** @type {Volume[]} */
  const all = answer.map(x => ({ ...x, share: true }))
  const clients = new Map(answer.map(x => [x.id, `for ${x.rules.map(r => r.client).join(', ') || 'no client'}`]))

  return h('div', {}, heading('Shares', { says: all.length > 0 && count(all.length, 'share') }, primary(withSign('plus', dialogButton('Create a share', () => create(s))))),
    nfsOn(s),
    h('section', { 'data-key': 'shares' }, !all.length ? nothing('shares', 'There are no shares yet. A share is a directory that hosts mount by NFS.')
      : list(all, { caption: 'Shares', key: x => x.id, name: x => x.name, group: ownerKey, text: x => `${textOf(x)} ${clients.get(x.id)}`,
        columns: [...columns(s, x => [clients.get(x.id), x.class].filter(Boolean).join(' · ')), menuColumn(s)],
        filters: filters(s), tools: loadRange(), actions: together(s) })),
    trash())
}

/** @type {(s: Status) => any} */
function create(s) {
  const room = overSubscription(), kind = newClass(s)
  return form({
    key: 'create-share', button: 'Create share',
    fields: [{ name: 'name', label: 'Name', check: rules.volumeName }, { name: 'size', label: 'Size', type: 'size', check: rules.size, hint: 'Such as 200G' }, room.field,
      replicasField(s), kind.field,
      { name: 'users', label: 'Used by', type: 'select', value: 'hypervisors', options: [['hypervisors', 'Hypervisors, which keep disks there as root'], ['people', 'People, who may all make files there'], ['owner', 'One user or group']] },
      ...ownerFields({ mode: '2775' }, f => f.users === 'owner')],
    send: (/** @type {Values} */ f) => ({ path: '/v1/shares', body: { name: f.name, size: parseSize(f.size), replicas: Number(f.replicas), ...kind.body(f), ...room.body(f),
      ...f.users === 'people' ? { mode: everybody } : f.users === 'owner' ? { owner: f.owner, mode: f.mode } : {} } }),
    cli: (/** @type {Values} */ f) => `pmsapp share create ${shell(f.name || 'NAME')} --size ${f.size ? shell(f.size) : 'SIZE'} --replicas ${f.replicas}${kind.flag(f)}${room.flag(f)}${f.users === 'owner' ? ownerFlags(f) : ` --for ${f.users}`}`,
    more: room.more,
    done: (/** @type {Share} */ made) => { location.hash = volumeHref({ ...made, share: true }) },
  })
}
