// @ts-check
// What an admin types into a host to connect it: the portals, target and LUN of a volume, or the mount address of a
// share. The leader reports all of it, from the same facts as the scripts of host_script.js.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { and } from './format.js'
import { copyButton, loading, trouble } from './parts.js'
import { facts } from './widgets.js'

/** @import { Connections, LUNConnection, MountAddress, Portal } from '../api_types.js' */

/** @param {string} volume */
const connectionsPath = volume => path('volumes', volume, 'connections')

/**
 * connections shows how hosts connect to a volume or a share, and follows the cluster.
 * @param {string} volume
 */
export const connections = volume => h('div', { 'data-key': 'connections' }, showAnswer(want(connectionsPath(volume))))

/**
 * snapshotConnections shows the same for an exported snapshot. It is made for a dialog, so it loads only once.
 * @type {(volume: string, snapshot: string) => any}
 */
export function snapshotConnections(volume, snapshot) {
  const place = h('div', {}, showAnswer(null))

  get(`${connectionsPath(volume)}?${new URLSearchParams({ snapshot })}`)
    .catch(refused => ({ refused }))
    .then(answer => place.replaceChildren(h('div', {}, showAnswer(answer))))

  return place
}

/** @param {Connections | {refused: any} | null} answer */
function showAnswer(answer) {
  if (!answer) return loading()

  if ('refused' in answer) return trouble(answer.refused)

  return [answer.luns.map(lunFacts), answer.mounts.map(mountFacts)]
}

/**
 * copyable is a row of facts with a button that copies its value. A row without a value is left out.
 * @type {(label: string, value?: string, hint?: string) => any[]}
 */
const copyable = (label, value, hint) => [label, value && h('div', { class: 'copyable' },
  h('code', {}, value),
  copyButton(value, `Copy ${label}: ${value}`, (/** @type {Element} */ button) => button.previousSibling),
  hint && h('span', { class: 'hint' }, hint))]

/** @param {string} [node] */
const holder = node => `(${node ?? 'virtual address'})`

/** @type {(label: string, portal: Portal) => any[]} */
const portalRow = (label, { address, node }) => copyable(label, address, holder(node))

const homeAdvice = 'In place of the virtual address, a host may use the home address of the node on its own machine.'

/** @param {LUNConnection} lun */
const lunFacts = lun => h('div', { class: 'connection' },
  lun.hosts && h('h3', {}, `For ${and(lun.hosts)}`),
  facts([
    ...lun.portals.map(portal => portalRow('Portal', portal)),
    ...(lun.home_portals ?? []).map(portal => portalRow('Home address', portal)),
    copyable('Target', lun.target),
    copyable('LUN', String(lun.lun)),
    copyable('CHAP user', lun.chap_user, '(the secret is never shown)'),
    copyable('Mutual CHAP user', lun.mutual_user)]),
  lun.advice && h('p', { class: 'hint' }, lun.advice),
  lun.home_portals && h('p', { class: 'hint' }, homeAdvice))

/** @type {(mount: MountAddress, index: number, all: MountAddress[]) => any} */
const mountFacts = (mount, _, all) => h('div', { class: 'connection' },
  all.length > 1 && mount.node && h('h3', {}, `While ${mount.node} leads`),
  facts([
    copyable('Mount address', mount.source),
    copyable('Server', mount.server, holder(mount.node)),
    copyable('Path', mount.path),
    copyable('Options for Linux', mount.options)]))
