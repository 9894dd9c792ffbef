// The snapshots of a volume, and what can be done with them.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { ago, and, shell } from './format.js'
import { linkButton, press, whenLoaded } from './parts.js'
import { may } from './roles.js'
import { editing, sure, typed } from './form.js'
import { nothing } from './widgets.js'
import { scriptHosts } from './access.js'
import { snapshotConnections } from './connections.js'
import { scriptChooser } from './host_script.js'
import { addressField, addressFlags, addressesOf } from './source_addresses.js'
import { cloneName } from './proxmox_names.js'
import { isActive, isGuest, nameOf, ownerHref, ownerKnows, systemOf, volumeHref } from './volume_owners.js'
import { guarded, whose } from './owner_guard.js'
import { isLocked, kept, snapshotList } from './snapshot_list.js'
import { hasSeveralHosts, sharingAdvice } from './access.js'
import { lockEnd, lockHint, lockWarning, periods } from './snapshot_form.js'
import { confirmShareRollback, confirmVolumeRollback } from './snapshot_rollback.js'
import { downloadLink } from './download.js'
import { filesHref } from './share_files.js'
import * as rules from './rules.js'
import { rowActions } from './menu.js'

/** nameInPath names a snapshot in a call. Earlier releases allowed "." and "..", which a browser drops from a path. */
const nameInPath = s => /^\.\.?$/.test(s.name) ? s.id : s.name

/** snapshots shows the snapshots of a volume or a share, the newest first. */
export function snapshots(v) {
  const list = want(path('volumes', v.name, 'snapshots'))
  return h('section', { 'data-key': 'snapshots' }, whenLoaded(list, () => !list.length ? nothing('snapshot', 'There are no snapshots. A snapshot is made in a moment, and takes space only for what changes afterwards.')
      : snapshotList(list, () => v, { id: v.id, last: [{ head: '', cell: s => rowActions(s.name, actions(v, s)) }] })),
  v.share && list?.length ? h('p', { class: 'hint' }, 'Users of the share find the files of each snapshot in its directory ', h('code', {}, '.snapshots'), ', and can copy them from there.') : '',
  isGuest(v.belongs_to) && isActive(v) ? h('p', { class: 'hint' }, 'The disks of a guest are snapshotted and rolled back together on ', h('a', { href: ownerHref(v) }, 'its page'), '.') : '')
}

/** actions returns the buttons of a snapshot. */
const actions = (v, s) => !isActive(v) ? v.share ? '' : press('Clone…', () => clone(v, s)) : [
  v.share ? s.files && [may('GET /v1/volumes/{name}/snapshots/{snapshot}/files') && linkButton('Browse', filesHref({ share: v.name, name: s.name })), !guarded(v) && press('Restore files…', () => files(v, s)),
    press('Clone…', () => clone(v, s)), !guarded(v) && press('Roll back…', () => confirmShareRollback(v, s))]
    : [!guarded(v) && press('Roll back…', () => confirmVolumeRollback(v, s)), press('Clone…', () => clone(v, s)),
      exportButton(v, s), downloadLink(v.name, nameInPath(s))],
  !(guarded(v) && ownerKnows(v, s)) && [press('Change…', () => keep(v, s)), !isLocked(s) && press('Delete…', () => remove(v, s), true)]]

/** exportButton exports a snapshot to hosts, or shows its export. */
export const exportButton = (v, s) => s.export ? press('Show export…', () => reading(v, s, s.export)) : press('Export…', () => read(v, s))

/** keep changes how long a snapshot is kept, its lock, and its note. */
function keep(v, s) {
  const opened = Date.now(), until = f => lockEnd(opened, f.lock)
  sure(`Change ${s.name}`, `Kept now: ${kept(s)}.`, editing(now => ({
    key: `snapshot-set-${s.id}`, button: 'Save', danger: false, fields: [
      { name: 'expire', label: 'Keep', type: 'select', value: 'same', options: [['same', 'No change'], ['0', 'No expiry'], ...periods] },
      { name: 'lock', label: 'Lock', type: 'select', value: 'same', options: [['same', 'No change'], ...periods], hint: lockHint },
      { name: 'note', label: 'Note', optional: true, value: now.note ?? '' }],
    effects: f => f.lock === 'same' ? [] : [lockWarning],
    send: f => ({ path: path('volumes', v.name, 'snapshots', nameInPath(s)),
      body: { note: f.note, expire_seconds: f.expire === 'same' ? undefined : f.expire * 86400, locked_until: f.lock === 'same' ? undefined : until(f) } }),
    cli: f => `pmsapp snapshot set ${shell(v.name)} ${shell(s.name)}${f.expire === 'same' ? '' : ` --expire ${f.expire === '0' ? 0 : `${f.expire}d`}`}` +
      `${f.lock === 'same' ? '' : ` --lock-until ${until(f)}`} ${f.note ? `--note ${shell(f.note)}` : '--no-note'}`,
  }), s, path('volumes', v.name, 'snapshots'), all => all.find(x => x.id === s.id)))
}

/** files restores files of a snapshot to a share. What they replace is kept as another snapshot. */
const files = (v, s) => sure(`Restore files of ${s.name}`, [...whose(v), 'What is replaced is kept as another snapshot first. Clients need not unmount the share, but programs that have a replaced file open get errors. So shut down guests whose disk images come back. The page Events shows the progress.'], {
  key: `files-${s.id}`, button: 'Restore', fields: [
    { name: 'path', label: 'File or directory', optional: true, hint: 'Such as projects/plan.odt. Without a name everything is restored.' },
    { name: 'to', label: 'Restore to', optional: true, hint: 'A new name, such as projects/plan-of-monday.odt. Without one, the files return to their original locations.' },
    { name: 'delete', label: 'Delete the files that did not exist then', type: 'check', when: f => !f.to },
    typed(v.name, f => !f.to && !f.path)],
  send: f => ({ path: path('volumes', v.name, 'snapshots', nameInPath(s), 'restore'), body: { path: f.path || undefined, to: f.to || undefined, delete: f.delete } }),
  cli: f => `pmsapp snapshot restore ${shell(v.name)} ${shell(s.name)}${f.path ? ` --path ${shell(f.path)}` : ''}${f.to ? ` --to ${shell(f.to)}` : ''}${f.delete ? ' --delete' : ''}`,
})

/**
 * clone creates a volume that begins as a snapshot or, without one, as what the volume is now. With copied, the new
 * volume gets data of its own in the background.
 */
export function clone(v, s, copied = false) {
  const used = isActive(v) && (!!v.share || !!v.lun || !!v.maps?.length), proposed = cloneName(v, want('/v1/status')?.volumes ?? [])
  const command = f => `${shell(f.name || 'NAME')}${f.hosts === 'same' ? ' --export' : ''}`
  sure(s ? `Clone ${s.name}` : `Copy ${v.name}`, [`The new volume has ${s ? `the content that ${nameOf(v)} had ${ago(s.time)}` : `the current content of ${v.name}`}, and can be used at once.`,
    copied ? 'Its data is copied in the background, which takes space in the pools.' : `It takes space only for what changes afterwards, and shares the rest with ${nameOf(v)}.`], {
    key: `clone-${v.id}-${s?.id ?? 'now'}`, button: s ? 'Create clone' : 'Copy', danger: false, fields: [
      { name: 'name', label: 'Name', check: rules.volumeName, value: proposed,
        hint: proposed ? 'Under this name Proxmox shows it as another disk of the same guest, which you can attach there.' : undefined },
      { name: 'hosts', label: 'Access', type: 'select', value: 'none', options: [['none', 'No host yet'], ...used ? [['same', `The hosts of ${v.name}`]] : []] },
      { name: 'shared', type: 'note', label: sharingAdvice, when: f => f.hosts === 'same' && hasSeveralHosts(v) }],
    send: f => ({ path: '/v1/clones', body: { source: v.name, snapshot: s?.name, name: f.name, same_hosts: f.hosts === 'same', flatten: copied } }),
    cli: f => s ? `pmsapp clone create ${shell(v.name)} ${shell(s.name)} ${command(f)}` : `pmsapp volume copy ${shell(v.name)} ${command(f)}`,
    done: made => { location.hash = volumeHref(made) },
  })
}

/** remove deletes a snapshot. If hosts can read the snapshot, it first shows how to stop the export. */
const remove = (v, s) => s.export ? reading(v, s, s.export, `${s.name} is exported`, 'Hosts can read this snapshot, so it cannot be deleted. Log the hosts out, and stop the export first.')
  : sure(`Delete ${s.name}`, [...ownerKnows(v, s) ? [`If ${systemOf(v.belongs_to)} lists this snapshot, delete it there instead.`] : [],
    `The state of ${v.name} of ${ago(s.time)} cannot be restored afterwards. The other snapshots stay.`,
    ...s.readers ? [`So do its clones: ${and(s.readers.map(r => r.volume))}. The space that they share becomes free when they are purged or flattened.`] : []], {
    key: `snapshot-delete-${s.id}`, button: 'Delete snapshot',
    send: () => ({ method: 'DELETE', path: path('volumes', v.name, 'snapshots', nameInPath(s)) }),
    cli: () => `pmsapp snapshot delete ${shell(v.name)} ${shell(s.name)}`,
  })

/** read exports a snapshot to hosts, and then shows how they connect. */
const read = (v, s) => sure(`Export ${s.name}`, 'The hosts of the volume get the snapshot as a read-only disk, until you stop the export here.', {
  key: `snapshot-export-${s.id}`, button: 'Export', danger: false,
  fields: [{ ...addressField(() => []), hint: 'Addresses or networks, one on each line. Without any, those of the volume count.' }],
  send: f => ({ path: path('volumes', v.name, 'snapshots', nameInPath(s), 'export'), body: addressesOf(f.addresses) }),
  cli: f => `pmsapp snapshot export ${shell(v.name)} ${shell(s.name)}${addressFlags(f.addresses)}`,
  done: lun => reading(v, s, lun),
})

/** reading shows how hosts connect to an exported snapshot, and can stop the export. */
const reading = (v, s, lun, title = `${s.name} is exported`, says = 'To use it, connect a host as below. Log the hosts out before you stop the export.') => sure(title, [says,
  snapshotConnections(v.name, s.name),
  isGuest(v.belongs_to) ? 'To read it in Proxmox, use "Clone…" instead, and attach the clone to a guest.' : scriptChooser({ volume: v.name, snapshot: s.name, hosts: lun.host ? [] : scriptHosts(v) })], {
  key: `snapshot-unexport-${s.id}`, button: 'Stop export',
  send: () => ({ method: 'DELETE', path: path('volumes', v.name, 'snapshots', nameInPath(s), 'export') }),
  cli: () => `pmsapp snapshot unexport ${shell(v.name)} ${shell(s.name)}`,
})
