// @ts-check
// The file browser for a snapshot or backup of a share, and the restore of selected files.
import { h } from './dom.js'
import { Refused, change, id, path } from './api.js'
import { want } from './store.js'
import { and, bytes, count, digits, newerFirst, shell, time } from './format.js'
import { badge, loading, press, smallButton, whenLoaded } from './parts.js'
import { may } from './roles.js'
import { nothing } from './widgets.js'
import { icon } from './icons.js'
import { choose, list, query } from './list.js'
import { bulkAction } from './bulk_action.js'
import { fetchBackups } from './backup_list.js'
import { downloadLink } from './download.js'
import { isActive } from './volume_owners.js'
import { awaitTask } from './task_progress.js'

/**
 * A Past is a restore point: a snapshot of a share or, with a repository, a backup. A backup is addressed by
 * its id, because two volumes of one name may have backups of one name.
 * @typedef {{share: string, name: string, repository?: string, id?: string, time?: string}} Past
 * @typedef {import('../api_types.js').DirectoryEntry} Entry
 */

/**
 * filesHref is the URL of a folder.
 * @param {Past} p
 * @param {string[]} [folders]
 */
export const filesHref = (p, folders = []) => `#/shares/${[p.share, ...p.repository ? ['backup', p.repository] : ['snapshot'], p.id ?? p.name, ...folders].map(encodeURIComponent).join('/')}`

/**
 * restorePointsOf lists the snapshots and the backups of a share, the newest first.
 * @param {string} share
 * @param {any} status
 * @returns {Past[]}
 */
function restorePointsOf(share, status) {
  const snapshots = [want(path('volumes', share, 'snapshots')) ?? []].flat().filter(s => s.files)
  const backups = status.backups && fetchBackups({ volume: share })?.backups || []
  return [...snapshots, ...backups].map(x => ({ share, name: x.name, repository: x.repository, id: x.repository && x.id, time: x.time })).sort(newerFirst)
}

/**
 * files shows a folder. The arguments are the parts of the URL that filesHref makes.
 * @param {string} share
 * @param {string} kind
 * @param {...string} rest
 */
export function files(share, kind, ...rest) {
  const status = want('/v1/status'), repository = kind === 'backup' ? rest.shift() : undefined, [name = '', ...folders] = rest.filter(Boolean)
  if (!may('GET /v1/volumes/{name}/snapshots/{snapshot}/files')) return filesView(share)
  if (!status) return loading()
  const pasts = restorePointsOf(share, status), past = pasts.find(p => [p.id, p.name].includes(name) && p.repository === repository) ?? { share, name, repository }
  const q = folderQuery(folders, repository ? { repository } : {})
  const answer = want(`${repository ? path('backups', share, name, 'files') : path('volumes', share, 'snapshots', name, 'files')}?${q}`, repository ? 300_000 : 15_000)
  const option = (/** @type {Past} */ p) => h('option', { value: filesHref(p, folders), selected: p === past, 'data-key': filesHref(p) },
    `${p.time ? `${time(p.time)}: ` : ''}${p.repository ? `backup in ${p.repository}` : 'snapshot'} ${p.name}`)
  return filesView(share, h('section', { class: 'files' }, h('header', {}, crumbs(share, folders, to => filesHref(past, to)),
    h('div', { class: 'row' }, h('label', { for: 'past' }, 'As of'),
      h('select', { id: 'past', onchange: (/** @type {any} */ e) => { location.hash = e.target.value } }, (pasts.includes(past) ? pasts : [past, ...pasts]).map(option)))),
    whenLoaded(answer, () => pastList(past, folders, answer, status))))
}

/**
 * filesView is the frame of a view with the files of a share.
 * @type {(share: string, ...content: any[]) => any}
 */
export const filesView = (share, ...content) => h('div', { class: 'folder', 'data-key': share },
  may('GET /v1/volumes/{name}/snapshots/{snapshot}/files') ? content : h('p', {}, 'Only operators and admins may see the names of files.'))

/** partStart returns the name after which the shown part of a large folder begins, or null for its first part. */
const partStart = () => new URLSearchParams(query()).get('after')

/**
 * folderQuery is the query of the call that lists the shown part of a folder.
 * @type {(folders: string[], more?: Record<string, string>) => URLSearchParams}
 */
export function folderQuery(folders, more) {
  const after = partStart()
  return new URLSearchParams({ path: `/${folders.join('/')}`, ...more, ...after && { after } })
}

/** @type {(share: string, folders: string[], hrefOf: (folders: string[]) => string) => any} */
export const crumbs = (share, folders, hrefOf) => h('nav', { class: 'crumbs', 'aria-label': 'Folders' }, [share, ...folders].map((text, i) =>
  [i ? icon('right') : '', h('a', { href: hrefOf(folders.slice(0, i)), 'aria-current': i === folders.length && 'page' }, h('bdi', {}, text))]))

/**
 * folderList lists the entries of a response. A call returns some thousands at most, so a larger folder comes in parts.
 * @param {string[]} folders
 * @param {{total: number, entries: Entry[]}} answer
 * @param {object} view
 * @param {(folders: string[]) => string} view.hrefOf
 * @param {{head: string, cell: (e: Entry) => any, by?: (e: Entry) => any, class?: string, down?: boolean}[]} view.columns  follow the common ones
 * @param {boolean} [view.isPast]
 * @param {[string, (e: Entry) => boolean][]} [view.filters]
 * @param {[string, (all: Entry[]) => any][]} [view.actions]
 */
export function folderList(folders, { total, entries }, { hrefOf, columns, isPast, ...more }) {
  if (!total) return nothing('folder', `This folder ${isPast ? 'was' : 'is'} empty.`)
  const isFolder = (/** @type {Entry} */ e) => e.type === 'directory'
  const part = (/** @type {string} */ text, after = '') => [' ', smallButton(text, () => choose({ after, page: 1 }))]
  return [entries.length < total && h('p', { class: 'note' }, `The folder ${isPast ? 'had' : 'has'} ${count(total, 'entry', 'entries')}. The list and its search have ${digits(entries.length)} of them.`,
    !!partStart() && part('Show the first ones'), entries.length > 0 && part('Show the next ones', entries.at(-1)?.name)),
  list(entries, { caption: 'Files', id: hrefOf(folders), key: e => e.name, name: e => e.name, text: e => e.name, ...more,
    columns: [
      { head: 'Name', by: e => (isFolder(e) ? 'a' : 'b') + e.name, cell: e => [h('span', { class: `kind ${e.type}` }, icon(isFolder(e) ? 'folder' : e.type === 'link' ? 'link' : 'file')),
        isFolder(e) && !e.garbled ? h('a', { href: hrefOf([...folders, e.name]) }, h('bdi', {}, e.name)) : h('bdi', {}, e.name)] },
      { head: 'Size', class: 'num', down: true, by: e => e.type === 'file' ? e.size : undefined, cell: e => e.type === 'file' ? bytes(e.size) : '' },
      { head: 'Modified', down: true, by: e => Date.parse(e.modified), cell: e => h('time', { datetime: e.modified }, time(e.modified)) },
      ...columns] })]
}

/** @type {(past: Past, folders: string[], answer: {total: number, entries: Entry[]}, status: any) => any} */
function pastList(past, folders, answer, status) {
  const restoreEntries = (/** @type {Entry[]} */ all) => confirmRestore(past, folders, all, status)
  return folderList(folders, answer, { hrefOf: to => filesHref(past, to), isPast: true,
    columns: [
      { head: 'Since then', class: 'state', down: true, by: e => ['changed', 'gone'].indexOf(e.now ?? ''),
        cell: e => e.now === 'gone' ? badge('bad', 'deleted') : e.now === 'changed' ? badge('busy', 'changed') : '' },
      { head: '', cell: e => [press('Restore…', () => restoreEntries([e])),
        e.type === 'file' && !e.garbled && !past.repository && downloadLink(past.share, past.name, [...folders, e.name].join('/'))] }],
    filters: [['Deleted', e => e.now === 'gone'], ['Changed', e => e.now === 'changed']], actions: [['Restore…', restoreEntries]] })
}

/**
 * restoredCopyName returns the name under which an old file is restored next to the current one, as in "plan
 * (monday).odt".
 * @param {{name: string, type: string}} e
 * @param {string} past
 */
export function restoredCopyName({ name, type }, past) {
  const [, stem, ending] = type === 'file' && /^(.+)(\.[^.]+)$/s.exec(name) || ['', name, '']
  return `${stem} (${past.replaceAll(':', '.')})${ending}` // Windows allows no colon in a name
}

/** maxDryRuns is the largest selection that gets a dry run first. Each dry run adds an entry to the audit log. */
const maxDryRuns = 20

/**
 * confirmRestore asks for confirmation before it restores entries of a folder.
 * @param {Past} past
 * @param {string[]} folders
 * @param {Entry[]} entries
 * @param {{volumes: {name: string, share?: boolean}[]}} status
 */
function confirmRestore({ share, name, repository, id: backup = name }, folders, entries, status) {
  const shares = status.volumes.filter(v => v.share && isActive(v)).map(v => [v.name, v.name]), within = (/** @type {string} */ n) => `/${[...folders, n].join('/')}`
  const hasShare = shares.some(([x]) => x === share)
  const call = repository ? path('backups', share, backup, 'restore-files') : path('volumes', share, 'snapshots', name, 'restore')
  /** @type {(e: Entry, f: any) => {path: string, to?: string}} */
  const body = (e, f) => ({ path: within(e.name), to: f.where === 'beside' ? within(restoredCopyName(e, name)) : undefined, ...repository && { repository, into: f.into || undefined } })
  /** @type {(e: Entry) => import('./bulk_action.js').Step} */
  const step = e => ({
    name: e.name, skip: !!e.garbled && 'Its name is not UTF-8. Restore the folder that has it.',
    check: entries.length > maxDryRuns ? undefined : async f => {
      const plan = await change('POST', call, { ...body(e, f), dry_run: true }), { restored, in_use_names: used } = plan.files
      if (plan.refused) throw new Refused(409, { message: plan.refused })
      return [f.where === 'beside' ? `It becomes ${restoredCopyName(e, name)}.` : !restored ? 'It seems to be unchanged.' : e.now === 'changed' ? 'It replaces the current one.' : '',
        restored && `${e.type === 'directory' ? `${count(restored, 'entry', 'entries')}, ` : ''}${bytes(e.type === 'file' ? e.size : plan.bytes)} to copy.`,
        used && `Clients have just written to ${and(used)}, and get errors if they have that open.`].filter(Boolean).join(' ')
    },
    run: async (f, reportProgress) => {
      // Only the repeated call says what was restored. It also does the waiting if the leader has named no task.
      for (const key = id(); ;) {
        const { done, task, before, files: n } = await change('POST', call, body(e, f), undefined, key)
        if (done) return [n.stayed && `Clients have changed or locked ${and(n.stayed_names ?? ['some files'])} meanwhile, so that stays as it is.`,
          f.where === 'beside' ? `It is ${restoredCopyName(e, name)}.` : before && e.now !== 'gone' && `Snapshot ${before} has what was replaced.`].filter(Boolean).join(' ')
        if (task) await awaitTask(task, reportProgress)
      }
    },
    cli: f => {
      const b = body(e, f)
      return `pmsapp ${repository ? 'backup' : 'snapshot'} restore ${shell(share)} ${shell(name)} --path ${shell(b.path)}${b.to ? ` --to ${shell(b.to)}` : ''}` +
        (repository ? ` --from ${shell(repository)}${f.into === share ? '' : ` --into ${shell(f.into)}`}` : '')
    },
  })
  bulkAction(`Restore ${entries.length > 1 ? count(entries.length, 'entry', 'entries') : entries[0].name}`,
    ['Clients need not unmount the share. What is replaced is kept as a snapshot first, and newer files in a folder stay.'], entries.map(step),
    { key: 'files-back', button: 'Restore', danger: false, atOnce: 1, fields: [
      ...repository ? [{ name: 'into', label: 'Share', type: 'select', value: hasShare ? share : '', options: hasShare ? shares : [['', 'Choose a share'], ...shares] }] : [],
      { name: 'where', label: 'Restore', type: 'select', value: entries.every(e => e.now === 'gone') ? 'place' : 'beside',
        options: [['place', 'To the original location'], ['beside', 'Under a new name, next to the current one']] }] })
}
