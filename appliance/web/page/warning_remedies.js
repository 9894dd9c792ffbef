// @ts-check
// The buttons that fix each warning. They come with the warning, from its row in appliance/health/warning.
import { h } from './dom.js'
import { path } from './api.js'
import { shell } from './format.js'
import { linkButton, press, sentence } from './parts.js'
import { callOf, may, mayDeleteForGood } from './roles.js'
import { asks, sure, typed } from './form.js'
import { icon } from './icons.js'
import { hrefWithChoices, opens } from './guide_links.js'
import { factsOf, stepsOf, warningKeyOf } from './warning_manual_steps.js'
import { cancelDrainButton } from './guide_nodes.js'
import { changePoolBounds } from './pool_bounds.js'
import { rebalanceButton } from './pool_rebalance.js'
import { takeOverButton } from './repository_forms.js'
import { nameOf, volumeHref } from './volume_owners.js'
import { confirmPrimaryButton } from './standby_settings.js'
import { muteButton } from './warning_mute.js'
import * as rules from './rules.js'
import { manualLink, sectionOfWarning, withLinks } from './manual_links.js'

/** @import { Alert, Button, Call, Status, Values } from './guide.js' */
/** @import { Problem } from '../api_types.js' */
/** @import { Facts } from './warning_manual_steps.js' */

/** @type {(w: Facts, s: Status) => any} */
function volumeLink({ name, alert }, s) {
  const v = s.volumes.find(x => x.name === name)
  return v && !alert.likewise ? linkButton(`Show ${nameOf(v)}`, volumeHref(v)) : linkButton('Show the volumes', '#/volumes')
}

/**
 * actions builds the buttons that have a dialog of their own, or that depend on what only the page knows.
 * @type {Record<string, (w: Facts, s: Status) => any>}
 */
export const actions = {
  'remedy': ({ alert }) => proposedCallButton(alert.text, alert.remedy),
  'show-volume': volumeLink,
  'free-space-for-snapshots': ({ name, args }, s) => opens('Free up space…', 'make-room', {
    node: args.to, pool: s.volumes.find(v => v.name === name)?.replicas.find(r => r.node === args.to)?.pool }),
  'pool-bounds': ({ name, node }, s) => s.nodes.find(n => n.name === node)?.pools.filter(p => p.path === name).map(p => changePoolBounds(node, p, 'Change the size or the reserve')),
  'rebalance': () => rebalanceButton(),
  'rejoin': ({ name }) => rejoinButton(name),
  'fewer-replicas': ({ name, alert }) => !alert.likewise && fewerReplicasButton(name),
  'serve-by-leader': ({ name, alert }) => !alert.likewise && serveByLeaderButton(name),
  'purge-source': ({ name, args }) => purgeSourceButton(name, args.id),
  'cancel-drain': ({ name }, s) => s.nodes.filter(n => n.name === name).map(cancelDrainButton),
  'take-over': ({ name }) => takeOverButton({ name }),
  'confirm-primary': () => confirmPrimaryButton(),
}

/** @param {string} name */
const fewerReplicasButton = name => asks({ text: 'Keep fewer replicas', key: `forgo-${name}`, title: `Keep fewer replicas of ${name}`,
  says: 'Its missing replicas are not rebuilt. With one replica, the data is lost when its disk fails.',
  change: { method: 'DELETE', path: path('volumes', name, 'missing') }, cli: `pmsapp volume replica remove ${shell(name)} --missing` })

/** @param {string} name */
const serveByLeaderButton = name => asks({ text: 'Let the leader serve it', key: `to-leader-${name}`, title: `Let the leader serve ${name}`, danger: false,
  says: 'Hosts with one path can then use it at the virtual address.',
  change: { path: path('volumes', name, 'server'), body: { server: 'leader' } }, cli: `pmsapp volume set ${shell(name)} --server leader` })

/** @param {string} name */
const rejoinButton = name => press(`Rejoin ${name}…`, () => sure(`Rejoin ${name}`, [`The replicas of ${name} are overwritten with the data of this cluster.`,
  'A snapshot rescued-ID keeps what it has of each LUN, unless an upgrade was unfinished when this cluster began. Its files in shares cannot be restored afterwards.'], {
  key: `rejoin-${name}`, button: 'Overwrite and rejoin', fields: [typed(name)],
  send: () => ({ path: path('nodes', name, 'rejoin'), body: { overwrite: true } }), cli: () => `pmsapp node rejoin ${shell(name)}`,
}), true, 'POST /v1/nodes/{name}/rejoin')

/** @type {(name: string, id: string) => any} */
const purgeSourceButton = (name, id) => !mayDeleteForGood() ? '' : press(`Purge ${name}…`, () => sure(`Purge ${name}`, 'Its clones copy what can still be read. The rest of what they share with it is lost.', {
  key: `delete-source-${id}`, button: 'Purge', fields: [typed(name)],
  send: () => ({ method: 'DELETE', path: `${path('trash', id)}?flatten=1` }), cli: () => `pmsapp volume purge ${shell(id)} --flatten`,
}), true)

/**
 * proposedCallButton is the button for the call that the leader proposes. If the call needs a name, the dialog asks for
 * it.
 * @type {(text: string, c?: Call) => any}
 */
const proposedCallButton = (text, c) => !c || c.needs && c.needs !== 'name' ? '' : press(`${c.label}…`, () => sure(c.label, [sentence(text), c.effect], {
  key: `remedy-${c.command}`, button: c.label, danger: false, fields: c.needs ? [{ name: 'name', label: 'New name', check: rules.volumeName }] : [],
  send: (/** @type {Values} */ f) => ({ method: c.method, path: c.path, body: c.body && { ...c.body, ...f } }),
  cli: (/** @type {Values} */ f) => f.name ? c.command.replace(/\S+$/, () => shell(f.name)) : c.command,
}), false, callOf(c))

/** tabsOfNodes has the kinds of warnings whose subject is not in the first tab of "Nodes and pools". */
const tabsOfNodes = new Map([['keys', '?tab=encryption'], ['unlocking', '?tab=encryption'], ['encryption', '?tab=encryption'], ['home-address', '?tab=network']])

/**
 * buttonOf builds one button of a repair, or of the warning `a`. It leaves out an action that only a newer leader knows.
 * @type {(b: Button, s: Status, a?: Alert) => any}
 */
export function buttonOf({ label = '', guide, choices, view, action = '' }, s, a) {
  if (guide) return opens(label, guide, choices)
  if (choices) return linkButton(label, hrefWithChoices(choices))
  if (view) return linkButton(label, `#/${view}${view === 'nodes' ? tabsOfNodes.get(a?.kind ?? '') ?? '' : ''}`)

  return a && Object.hasOwn(actions, action) && actions[action](factsOf(a), s)
}

/**
 * actionButtons returns the buttons of a warning, without the one that opens its manual steps.
 * @type {(a: Alert, s: Status) => any}
 */
export const actionButtons = (a, s) => (a.guidance?.buttons ?? []).map(b => buttonOf(b, s, a))

/** @type {(a: Alert, s: Status) => any} */
export const remedy = (a, s) => [stepsOf(a).length > 0 && opens('What to do…', 'warning', warningKeyOf(a)), actionButtons(a, s)]

/** @type {(p: Problem, s: Status) => any[]} */
const problemButtons = (p, s) => (p.buttons ?? []).flatMap(b => buttonOf(b, s, p.cause))

/**
 * nextStep is the one button below the headline.
 * @type {(p: Problem, s: Status) => any}
 */
export const nextStep = (p, s) => problemButtons(p, s).find(Boolean) ?? ''

/**
 * problemDetails has the warnings of a problem in full. Its consequences have their own buttons there.
 * @type {(p: Problem, s: Status) => any}
 */
function problemDetails(p, s) {
  const all = p.alerts.flatMap(i => s.alerts?.[i] ?? [])
  return all.length > 0 && h('details', {}, h('summary', {}, all.length > 1 ? `Details (${all.length} warnings)` : 'Details'), p.details && h('div', {}, p.details),
    all.map(a => h('div', {}, h('p', {}, sentence(a.text), explanationLink(a)),
      h('div', { class: 'row' }, keyOf(a) !== keyOf(p.cause) && remedy(a, s), !a.muted_until && muteButton(a)))))
}

/** @param {{kind: string}} a */
export const explanationLink = a => a.kind && [' ', manualLink(sectionOfWarning(a.kind), 'Learn more', { class: 'explains' })]

/** @param {Alert} a */
const keyOf = a => JSON.stringify(a.subject ? warningKeyOf(a) : a.text)

/**
 * warningItem is one line in a list of warnings.
 * @type {(key: string, level: string, text: any, offers: any, more?: any) => any}
 */
export const warningItem = (key, level, text, offers, more = '') => h('li', { class: level, 'data-key': key },
  icon({ critical: 'cross', warning: 'warning', running: 'repairs' }[level] ?? 'info'), h('div', {}, h('p', {}, text), more), h('div', { class: 'row' }, offers))

/**
 * warnings is the section with the current problems, their remedies, and the repairs that are under way.
 * @param {Status & {problems?: Problem[]}} s
 */
export function warnings(s) {
  const going = operationsInProgress(s).map(r => warningItem(r.address, 'running', r.title, may('POST /v1/nodes/{name}/replace') && linkButton('Show the progress', r.address)))
  const all = (s.problems ?? []).filter(p => p.cause.kind !== 'maintenance' || p.alerts.length) // operationsInProgress lists a maintenance that has no warning
    .map(p => warningItem(keyOf(p.cause), p.mending ? 'running' : p.level, [p.level === 'info' ? p.text : h('b', {}, p.text), ' ', withLinks(p.todo), explanationLink(p.cause)], problemButtons(p, s), problemDetails(p, s)))
  const muted = (s.alerts ?? []).filter(a => a.muted_until).map(a => warningItem(`muted-${keyOf(a)}`, 'info',
    [`Muted until ${new Date(a.muted_until ?? '').toLocaleString()}: `, sentence(a.text)], muteButton(a)))
  if (!all.length && !going.length && !muted.length) return ''
  const title = all.length ? 'What needs attention' : going.length ? 'In progress' : 'Muted warnings'
  return h('section', { class: 'warnings', 'data-key': 'warnings' }, h('h2', {}, title), h('ul', {}, going, all, muted))
}

/** @type {(s: Status) => {title: string, address: string}[]} */
const operationsInProgress = s => s.maintenance ? [{ title: s.maintenance.text, address: '#/repairs/maintenance' }] : []
