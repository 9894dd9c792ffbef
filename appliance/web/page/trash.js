// @ts-check
// The deleted volumes and shares, which can be restored or purged.
import { h } from './dom.js'
import { change, get, path } from './api.js'
import { want } from './store.js'
import { and, bytes, bytesIf, count, shell, span } from './format.js'
import { line, press, timeAgo } from './parts.js'
import { notice, sure, typed } from './form.js'
import * as rules from './rules.js'
import { keepsSpace, overSubscription } from './room.js'
import { card } from './widgets.js'
import { list } from './list.js'
import { bulkAction } from './bulk_action.js'
import { withHint } from './volume_columns.js'
import { called, volumeHref } from './volume_owners.js'
import { rowActions } from './menu.js'
import { mayDeleteForGood } from './roles.js'

/** @typedef {import('../api_types.js').Trashed} Trashed */

/**
 * usedBytes returns how many bytes a volume and its snapshots use in each pool that has them, or undefined if that is
 * not known.
 * @param {Trashed} t
 */
export const usedBytes = t => t.used === undefined ? undefined : t.used + (t.snapshots ?? 0)

/** @param {Trashed} t */
const freedText = t => usedBytes(t) === undefined ? 'Its space in the pools becomes free.' : `This frees ${bytes(usedBytes(t))} in each pool that has it.`

/** @param {Trashed} t */
const ownerName = t => t.belongs_to ? called(t.belongs_to) : t.guest ?? ''

/** @param {Trashed} t */
export const confirmPurge = t => sure(`Purge ${t.name}`, ['Its data and its snapshots cannot be restored afterwards.', freedText(t)], {
  key: `delete-purge-${t.id}`, button: 'Purge', fields: [typed(t.name)],
  send: () => ({ method: 'DELETE', path: path('trash', t.id) }), cli: () => `pmsapp volume purge ${shell(t.name)} --yes`,
})

/** @param {Trashed} t */
const confirmRestore = (t, overLimit = overSubscription()) => sure(`Restore ${t.name}`, [], {
  key: `restore-${t.id}`, button: 'Restore', danger: false,
  fields: [{ name: 'as', label: 'Name', value: t.name, check: rules.volumeName }, overLimit.field],
  send: (/** @type {any} */ f) => ({ path: path('trash', t.id, 'restore'), body: { as: f.as, ...overLimit.body(f) } }),
  cli: (/** @type {any} */ f) => `pmsapp volume restore ${shell(t.name)}${f.as === t.name ? '' : ` --as ${shell(f.as)}`}${overLimit.flag(f)}`, more: overLimit.more,
  done: (/** @type {any} */ v) => v.export_again && notice(`${v.name} is back`, [
    h('span', {}, 'It was deleted together with its exports. Give it to its hosts on ', h('a', { href: volumeHref(v) }, 'its page'), ', or run these commands:'),
    ...v.export_again.map((/** @type {string} */ command) => h('div', {}, line(command)))]),
})

/** @param {Trashed} t */
const purgedReason = t => !!t.purged && 'It is purged already, and only kept for its clones.'

/** @param {Trashed[]} all */
const purgeAll = all => bulkAction(`Purge ${count(all.length, 'volume')}`, ['Their data and their snapshots cannot be restored afterwards.'], all.map(t => ({
  name: t.name, skip: purgedReason(t), check: () => get(path('trash', t.id, 'removal')).then(() => freedText(t)),
  run: () => change('DELETE', path('trash', t.id)), cli: () => `pmsapp volume purge ${t.id} --yes`,
})), { key: 'delete-purge-many', button: 'Purge', fields: [typed(`purge ${all.filter(t => !t.purged).length}`)] })

/** @param {Trashed[]} all */
const restoreAll = all => bulkAction(`Restore ${count(all.length, 'volume')}`, ['Each one gets the name that it had.'], all.map(t => ({
  name: t.name, skip: purgedReason(t), says: ownerName(t), cli: () => `pmsapp volume restore ${t.id}`,
  run: () => change('POST', path('trash', t.id, 'restore'), {}).then(v => v.export_again && `To export it again: ${v.export_again.join('; ')}`),
})), { key: 'restore-many', button: 'Restore', danger: false })

/** trash shows the trash, unless it is empty. */
export function trash() {
  /** @type {Trashed[] | null} */
  const all = want('/v1/trash')
  if (!all?.length) return ''
  return card(`Trash (${count(all.length, 'volume')})`, { icon: 'trash', key: 'trash' }, keepsSpace(), list(all, {
    caption: 'Trash', prefix: 'trash-', sort: 'Deleted', key: t => t.id, name: t => t.name, text: t => `${t.name} ${ownerName(t)}`,
    columns: [
      { head: 'Name', by: t => t.name, cell: t => h('div', {}, withHint(t.name, ownerName(t))) },
      { head: 'Size', class: 'num', down: true, by: t => t.size, cell: t => bytes(t.size) },
      { head: 'Used', class: 'num', down: true, by: usedBytes, cell: t => bytesIf(usedBytes(t)) },
      { head: 'Deleted', down: true, by: t => t.deleted && Date.parse(t.deleted), cell: t => t.deleted && timeAgo(t.deleted) },
      { head: 'Purged in', by: t => t.seconds_left < 0 ? undefined : t.seconds_left,
        cell: t => t.purged ? `when ${and((t.readers ?? []).map(r => r.volume)) || 'no clone'} does not need it` : t.seconds_left < 0 ? 'never' : span(t.seconds_left) },
      { head: '', cell: t => t.purged ? '' : rowActions(t.name, press('Restore…', () => confirmRestore(t)), mayDeleteForGood() && press('Purge…', () => confirmPurge(t), true)) }],
    actions: mayDeleteForGood() ? [['Restore…', restoreAll], ['Purge…', purgeAll, true]] : [['Restore…', restoreAll]],
  }))
}
