// @ts-check
// What the search finds besides the manual, and in which order. An action only opens its dialog or its guide.
import { groupBy } from './format.js'
import { want } from './store.js'
import { badge, nodeHref, poolName } from './parts.js'
import { may } from './roles.js'
import { controlsIn } from './menu.js'
import { guideHref, callOfGuide } from './guide_links.js'
import { guideKeywords } from './guide_keywords.js'
import { guides } from './maintenance_view.js'
import { guestActions } from './guest.js'
import { nodeActions, nodeState } from './nodes.js'
import { poolActions } from './pool_table.js'
import { repositoryActions, repositoryHref } from './repository_views.js'
import { rebalanceButton } from './pool_rebalance.js'
import { allSchedules } from './schedules.js'
import { places } from './search_places.js'
import { volumeActions } from './volume_actions.js'
import { knownHosts, stateOf, textOf, worstVolume } from './volume_columns.js'
import { called, isGuest, kindOf, nameOf, ownerHref, ownerKey, titleOf, volumeHref } from './volume_owners.js'

/** @import { Status, Volume } from '../api_types.js' */

/**
 * @typedef {object} Entry
 * @property {string} title
 * @property {string} sign  the name of an icon
 * @property {() => void} open
 * @property {string} [detail]
 * @property {string} [keywords]  are searched, and not shown
 * @property {() => any} [state]
 * @property {boolean} [isUnowned]  it is a volume or a share that no guest or claim has
 * @property {() => object} [actions]  its values are the controls of a subject
 */

/** maxInGroup is how many results a group shows. */
const maxInGroup = 6

/** pageTimeout is how long a page may take to show the button of an action, in ms. */
const pageTimeout = 10_000

/** @param {string} href */
const goTo = href => () => { location.hash = href }

/**
 * findEntries returns the best results by the names of their groups.
 * @type {(query: string) => Record<string, Entry[]>}
 */
export function findEntries(query) {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean)
  const status = want('/v1/status')
  const all = status ? subjects(status) : []
  if (!words.length) return { Actions: pageActions().slice(0, maxInGroup) }

  // In "resize erp" one word names the subject, and the other its action.
  const named = new Set(words.flatMap(word => best(all, [word])))
  const ownActions = words.length > 1 ? [...named].flatMap(actionsOf) : []

  return {
    'In this cluster': best(all, words),
    'Actions': best([...ownActions, ...pageActions(), ...clusterActions(), ...guideEntries(), ...ownActions.length ? [] : volumeActionsNamed(all, words)], words),
    'Pages': best(places.map(({ name, href, keywords }) => ({ title: name, keywords, sign: 'right', open: goTo(href) })), words),
  }
}

/**
 * best returns the entries that have all words. Whole words and words of the title count, and then short titles.
 * @type {(entries: Entry[], words: string[]) => Entry[]}
 */
function best(entries, words) {
  const scored = entries.flatMap(entry => {
    const title = entry.title.toLowerCase()
    const text = `${title} ${entry.detail ?? ''} ${entry.keywords ?? ''}`.toLowerCase()
    if (!words.every(word => text.includes(word))) return []

    const [wholeWords, titleWords] = [text, title].map(x => x.split(/[\s…]/))
    const score = words.reduce((n, word) => n + Number(wholeWords.includes(word)) + Number(titleWords.some(own => own.startsWith(word))), 0)
    return [{ entry, score }]
  })

  scored.sort((a, b) => b.score - a.score || a.entry.title.length - b.entry.title.length)
  return scored.slice(0, maxInGroup).map(x => x.entry)
}

/** @type {(s: Status) => Entry[]} */
function subjects(s) {
  return [
    ...guests(s),
    ...s.volumes.map(v => ({ title: nameOf(v), detail: `${v.share ? 'Share' : 'Volume'}${v.belongs_to ? ` of ${called(v.belongs_to)}` : ''}`,
      keywords: textOf({ ...v, served_by: '' }), sign: v.share ? 'shares' : 'volumes', open: goTo(volumeHref(v)),
      isUnowned: !v.belongs_to, state: () => badge(...stateOf(v)), actions: () => volumeActions(v, s) })),
    ...s.nodes.flatMap(n => [
      { title: n.name, detail: 'Node', keywords: `${n.role} ${n.address}`, sign: 'nodes', open: goTo(nodeHref(n.name)),
        state: () => nodeState(n), actions: () => nodeActions(s, n) },
      ...n.pools.map(p => ({ title: `${p.path} of ${n.name}`, detail: 'Pool', keywords: `${p.title ?? ''} ${p.class ?? ''}`, sign: 'disk',
        open: goTo(nodeHref(poolName(n, p))), actions: () => poolActions(s, n, p) }))]),
    ...(s.backups?.repositories ?? []).map(r => ({ title: r.name, detail: 'Repository', keywords: r.address, sign: 'backups',
      open: goTo(repositoryHref(r.name)), actions: () => repositoryActions(s, r) })),
    ...knownHosts().map(x => ({ title: x.name, detail: 'Host', keywords: x.iqns.join(' '), sign: 'hosts', open: goTo('#/hosts') })),
    ...allSchedules().map(x => ({ title: x.name, detail: 'Schedule', sign: 'schedules', open: goTo(`#/schedules/${encodeURIComponent(x.name)}`) }))]
}

/** @type {(s: Status) => Entry[]} */
function guests(s) {
  const disks = groupBy(s.volumes.filter(x => isGuest(x.belongs_to)), ownerKey)

  return [...disks.values()].map(all => {
    const v = all.find(x => x.belongs_to?.name) ?? all[0]
    return { title: titleOf(v), detail: v.belongs_to && kindOf(v.belongs_to), sign: 'guest', open: goTo(ownerHref(v)),
      state: () => badge(...stateOf(worstVolume(all))), actions: () => guestActions(all, s) }
  })
}

/** @type {Record<string, string>} has other words for actions, by the texts of their buttons. */
const synonyms = { 'Resize…': 'grow extend expand enlarge', 'Copy…': 'clone duplicate' }

const clusterActions = () => actionsOf({ title: 'Nodes and pools', sign: 'disk', open: goTo('#/nodes'), actions: () => [rebalanceButton()] })

/** @type {(subject: Entry) => Entry[]} */
const actionsOf = subject => controlsIn(Object.values(subject.actions?.() ?? {})).map(control =>
  ({ title: control.textContent ?? '', detail: subject.title, keywords: `${subject.detail ?? ''} ${synonyms[control.textContent ?? ''] ?? ''}`,
    sign: subject.sign, open: () => control.click() }))

/**
 * volumeActionsNamed answers a query such as "resize", which names no subject, with the first volumes and shares.
 * @type {(all: Entry[], words: string[]) => Entry[]}
 */
const volumeActionsNamed = (all, words) => all.filter(x => x.isUnowned).slice(0, maxInGroup).flatMap(actionsOf)
  .filter(action => `${action.title} ${synonyms[action.title] ?? ''}`.toLowerCase().includes(words[0]))

/** @type {() => Entry[]} */
const guideEntries = () => [...guides].filter(([name]) => name !== 'warning' && may(callOfGuide(name))).map(([name, guide]) =>
  ({ title: guide.title, detail: 'Guide', keywords: `${guide.says} ${guideKeywords[name] ?? ''}`, sign: guide.icon, open: goTo(guideHref(name)) }))

/** @type {() => Entry[]} */
const pageActions = () => places.flatMap(({ name, href, buttons = {} }) =>
  Object.keys(buttons).filter(text => may(buttons[text])).map(text =>
    ({ title: `${text}…`, detail: name, sign: 'plus', open: () => pressOn(href, `${text}…`) })))

/**
 * pressOn opens a page, and presses a button as soon as it is there.
 * @type {(href: string, text: string) => Promise<void>}
 */
async function pressOn(href, text) {
  location.hash = href

  for (const end = Date.now() + pageTimeout; Date.now() < end;) {
    await new Promise(next => setTimeout(next, 100))
    if (location.hash !== href || document.querySelector('dialog[open]')) return

    const button = [...document.querySelectorAll('button')].find(x => x.textContent === text)
    if (button) return button.click()
  }
}
