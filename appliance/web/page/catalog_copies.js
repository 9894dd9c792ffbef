// @ts-check
// The daily backups of the catalog, and the form that says where they are copied to.
import { h } from './dom.js'
import { want } from './store.js'
import { and, shell, time } from './format.js'
import { badge, hintLine, part, press, table } from './parts.js'
import { asks, editing, sure } from './form.js'
import { opens } from './guide_links.js'
import { caFields, secretField } from './repository_forms.js'

/** @import { Values } from './guide.js' */
/** @import { CatalogCopies, NodeCatalogCopies } from '../api_types.js' */

export const catalogCopies = () => part('Daily backups of the catalog', want('/v1/catalog/copies'), (/** @type {CatalogCopies} */ copies) => [
  h('p', {}, "Each storage node keeps seven backups of the cluster's configuration. A copy on another machine helps if their system disks are lost."),
  table('Backups of the catalog', ['Node', 'Newest backup', 'Copied to', 'State'], copies.nodes.map(rowOf), ''),
  h('p', { class: 'row' }, actionsOf(copies))])

/** @param {NodeCatalogCopies} n */
const placesOf = n => [n.server ?? [], n.directory ?? []].flat()

/**
 * describePlaces says where a node copies its own backups. A server gets only those of the leader.
 * @param {NodeCatalogCopies} n
 */
function describePlaces(n) {
  if (!n.server || n.node === want('/v1/status')?.leader) return and(placesOf(n)) || 'nowhere'

  return [n.directory ?? 'nowhere', hintLine(`Only the leader sends its backups to ${n.server}.`)]
}

/** @param {NodeCatalogCopies} n */
const rowOf = n => ({ key: n.node, cells: [n.node, n.newest ? time(n.newest) : 'none yet', describePlaces(n),
  n.fault ? [badge('bad', 'needs attention'), hintLine(n.fault)] : badge('good', 'no fault')] })

/** @param {CatalogCopies} copies */
const actionsOf = copies => [
  press('Copy the backups…', () => openCopiesForm(copies.nodes[0]), false, 'POST /v1/catalog/copies'),
  opens('Recovery sheet for the catalog…', 'catalog-sheet'),
  copies.nodes.some(n => placesOf(n).length) && asks({ text: 'Stop copying', key: 'stop-copies', title: 'Stop copying the backups',
    says: 'The existing copies stay, and the nodes keep making their own backups.',
    change: { method: 'DELETE', path: '/v1/catalog/copies' }, cli: 'pmsapp catalog copies disable' }),
  copies.source === 'cluster' && asks({ text: 'Use the configuration files', key: 'reset-copies', title: 'Use the configuration files',
    says: 'Each node then copies its backups to the places in its pmsapp.toml, if that names any.',
    change: { method: 'DELETE', path: '/v1/catalog/copies?reset=true' }, cli: 'pmsapp catalog copies reset' })]

/** @param {NodeCatalogCopies} now */
const openCopiesForm = now => sure('Copy the backups', "The backups have the cluster's settings and the names of files, so choose a place that nobody else can read.",
  // The form cannot keep another admin's new server, because the answer lacks its password.
  editing(copiesForm, now, '/v1/catalog/copies', (/** @type {CatalogCopies} */ { nodes }) => nodes[0].server === now.server && nodes[0]))

/** @param {NodeCatalogCopies} now */
const copiesForm = now => ({
  key: 'catalog-copies', button: 'Try and save', danger: false,
  fields: [
    { name: 'url', label: 'WebDAV server', optional: true,
      hint: `Such as https://nas.lan/pmsapp/${now.server ? `. Type it again, or ${now.server} gets no more copies.` : ''}` },
    { name: 'user', label: 'User', optional: true, when: (/** @type {Values} */ f) => f.url },
    { name: 'password', label: 'Password', ...secretField, when: (/** @type {Values} */ f) => f.user },
    ...caFields(),
    { name: 'directory', label: 'Directory', value: now.directory, optional: true, hint: 'Another disk or a NAS that is mounted on each storage node.' }],
  send: (/** @type {Values} */ f) => ({ path: '/v1/catalog/copies', body: {
    ca: f.ca, directory: f.directory || undefined, url: f.url || undefined, user: f.user || undefined, password: f.password || undefined } }),
  cli: (/** @type {Values} */ f) => ['pmsapp catalog copies set', f.url && `--url ${f.url.includes('@') ? '-' : shell(f.url)}`,
    f.user && `--user ${shell(f.user)}`, f.ca && '--ca FILE',
    f.directory && `--directory ${shell(f.directory)}`].filter(Boolean).join(' '),
})
