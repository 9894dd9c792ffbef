// @ts-check
// The busiest clients and files of a share.
import { h } from './dom.js'
import { formatThroughput } from './format.js'
import { want } from './store.js'
import { table } from './parts.js'
import { may } from './roles.js'
import { perSecond } from './chart_axes.js'
import { card } from './widgets.js'

/** @import { ClientLoad, FileLoad, ShareLoad } from '../api_types.js' */

const rateHeads = ['Reads/s', 'Writes/s', 'Read', 'Written']

/** @param {ClientLoad | FileLoad} load */
const rateCells = load =>
  [perSecond(load.reads), perSecond(load.writes), formatThroughput(load.read_bytes), formatThroughput(load.written_bytes)]

/** @param {ClientLoad[]} clients */
function clientTable(clients) {
  const rows = clients.map(c => ({ key: c.client, cells: [c.client, ...rateCells(c), perSecond(c.other_calls)] }))

  return table('Busiest clients', ['Client', ...rateHeads, 'Other calls/s'], rows, 'No client is using the share.')
}

/** @param {FileLoad[]} files */
function fileTable(files) {
  if (!may('GET /v1/shares/{name}/files')) return h('p', { class: 'empty' }, 'Your role may not see the names of files.')

  const rows = files.map(f => ({ key: f.file, cells: [h('bdi', {}, f.file), ...rateCells(f)] }))

  return table('Busiest files', ['File', ...rateHeads], rows, 'No file is being read or written.')
}

/**
 * shareLoad shows who and what has caused the load of a share in the last seconds.
 * @param {{name: string}} share
 */
export function shareLoad(share) {
  /** @type {ShareLoad[] | {refused: Error} | null} */
  const all = want('/v1/load/shares')
  if (!Array.isArray(all)) return ''

  const load = all.find(l => l.share === share.name)

  return [
    card('Busiest clients now', { icon: 'activity', key: 'busiest-clients' }, clientTable(load?.clients ?? [])),
    load && card('Busiest files now', { icon: 'activity', key: 'busiest-files' }, fileTable(load.files)),
  ]
}
