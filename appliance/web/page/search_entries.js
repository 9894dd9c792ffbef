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
import { allSchedules, scheduleActions } from './schedules.js'
import { places, tabsOfSubjects } from './search_places.js'
import { actionKeywords, fillers } from './search_words.js'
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
 * @property {string} [kind]  of a subject, as in tabsOfSubjects
 * @property {string} [href]  of a subject's page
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
  const words = wordsOf(query)
  const status = want('/v1/status')
  const all = status ? subjects(status) : []
  if (!words.length) return { Actions: pageActions().slice(0, maxInGroup) }

  // In "resize erp" one word names the subject, and the other its action.
  const named = new Set(words.length > 1 ? words.flatMap(word => best(all, [word])) : [])
  const ownActions = [...[...named].flatMap(actionsOf), ...actionsOfExamples(all.filter(x => !named.has(x)), words)]

  const hosts = [...named].filter(x => x.kind === 'host').map(x => x.title)
  const Actions = best([...pageActions(hosts), ...clusterActions(), ...guideEntries(), ...ownActions, ...rowActions()], words)
  const Pages = best([...pageEntries(), ...tabEntries([...named, ...examples(all.filter(x => !named.has(x)), 1)], words)], words)
  const namesPage = wordsOf(Pages[0]?.title ?? '').join() === words.join()

  return { 'In this cluster': best(all, words), ...namesPage ? { Pages, Actions } : { Actions, Pages } }
}

/**
 * wordsOf leaves out the punctuation after each word.
 * @param {string} text
 */
const wordsOf = text => text.toLowerCase().split(/[,:?…]*(?:\s|$)/).filter(Boolean)

/**
 * needed returns the words that a result must have.
 * @param {string[]} words
 */
const needed = words => words.every(word => fillers.has(word)) ? words : words.filter(word => !fillers.has(word))

/**
 * best returns the entries that have all words. A title that is the query comes first. Then whole words and words of the
 * title count, and then short titles.
 * @type {(entries: Entry[], words: string[]) => Entry[]}
 */
function best(entries, words) {
  const neededWords = needed(words)
  const scored = entries.flatMap(entry => {
    const text = `${entry.title} ${entry.detail ?? ''} ${entry.keywords ?? ''}`.toLowerCase()
    if (!neededWords.every(word => text.includes(word))) return []

    const [wholeWords, titleWords] = [text, entry.title].map(wordsOf)
    const score = neededWords.reduce((n, word) => n + Number(wholeWords.includes(word)) + Number(titleWords.some(own => own.startsWith(word))), 0)
    return [{ entry, score, isExact: titleWords.join() === words.join() }]
  })

  scored.sort((a, b) => Number(b.isExact) - Number(a.isExact) || b.score - a.score || a.entry.title.length - b.entry.title.length)

  // The same action of many subjects must not crowd out other actions.
  const firsts = [...groupBy(scored, x => x.entry.title).values()].map(same => same[0])
  return [...new Set([...firsts, ...scored])].slice(0, maxInGroup).map(x => x.entry)
}

/** @type {(kind: string, href: string) => {kind: string, href: string, open: () => void}} */
const subjectAt = (kind, href) => ({ kind, href, open: goTo(href) })

/** @type {(s: Status) => Entry[]} */
function subjects(s) {
  return [
    ...guests(s),
    ...s.volumes.map(v => ({ title: nameOf(v), detail: `${v.share ? 'Share' : 'Volume'}${v.belongs_to ? ` of ${called(v.belongs_to)}` : ''}`,
      keywords: textOf({ ...v, served_by: '' }), sign: v.share ? 'shares' : 'volumes',
      ...subjectAt(v.belongs_to ? 'disk' : v.share ? 'share' : 'volume', volumeHref(v)), state: () => badge(...stateOf(v)), actions: () => volumeActions(v, s) })),
    ...s.nodes.flatMap(n => [
      { title: n.name, detail: 'Node', keywords: `${n.role} ${n.address}`, sign: 'nodes', ...subjectAt('node', nodeHref(n.name)),
        state: () => nodeState(n), actions: () => nodeActions(s, n) },
      ...n.pools.map(p => ({ title: `${p.path} of ${n.name}`, detail: 'Pool', keywords: `${p.title ?? ''} ${p.class ?? ''}`, sign: 'disk',
        ...subjectAt('pool', nodeHref(poolName(n, p))), actions: () => poolActions(s, n, p) }))]),
    ...(s.backups?.repositories ?? []).map(r => ({ title: r.name, detail: 'Repository', keywords: r.address, sign: 'backups',
      ...subjectAt('repository', repositoryHref(r.name)), actions: () => repositoryActions(s, r) })),
    ...knownHosts().map(x => ({ title: x.name, detail: 'Host', keywords: x.iqns.join(' '), sign: 'hosts', ...subjectAt('host', '#/hosts') })),
    ...allSchedules().map(x => ({ title: x.name, detail: 'Schedule', sign: 'schedules',
      ...subjectAt('schedule', `#/schedules/${encodeURIComponent(x.name)}`), actions: () => scheduleActions(x) }))]
}

/** @type {(s: Status) => Entry[]} */
function guests(s) {
  const disks = groupBy(s.volumes.filter(x => isGuest(x.belongs_to)), ownerKey)

  return [...disks.values()].map(all => {
    const v = all.find(x => x.belongs_to?.name) ?? all[0]
    return { title: titleOf(v), detail: v.belongs_to && kindOf(v.belongs_to), sign: 'guest', ...subjectAt('guest', ownerHref(v)),
      state: () => badge(...stateOf(worstVolume(all))), actions: () => guestActions(all, s) }
  })
}

/** @param {string} label  of a control */
const keywordsOf = label => actionKeywords[label.replace('…', '')] ?? ''

const clusterActions = () => actionsOf({ title: 'Nodes and pools', sign: 'disk', open: goTo('#/nodes'), actions: () => [rebalanceButton()] })

/**
 * leadingTo makes entries for actions that need a row or a certain state. They only open the page that has them.
 * @type {(href: string, actions: Record<string, string> | undefined, detail: string) => Entry[]}
 */
const leadingTo = (href, actions, detail) => Object.entries(actions ?? {}).filter(([, call]) => may(call)).map(([text]) =>
  ({ title: `${text}…`, detail, keywords: keywordsOf(text), sign: 'right', open: goTo(href) }))

/** @param {Entry} subject */
const tabsOf = subject => (tabsOfSubjects[subject.kind ?? ''] ?? []).map(tab => ({ ...tab, href: subject.href + (tab.path ?? '') }))

/** @type {(subject: Entry) => Entry[]} */
const actionsOf = subject => [
  ...controlsIn(Object.values(subject.actions?.() ?? {})).map(control => ({ title: control.textContent ?? '', detail: subject.title,
    keywords: keywordsOf(control.textContent ?? ''), sign: subject.sign, open: () => control.click() })),
  ...tabsOf(subject).flatMap(tab => leadingTo(tab.href, tab.actions, subject.title)),
].map(action => ({ ...action, keywords: `${action.keywords} ${subject.detail ?? ''}` }))

/**
 * examples returns the first subjects of each kind, for a query such as "resize", which names none. The disks of guests
 * and claims are changed by their owners.
 * @type {(all: Entry[], most: number) => Entry[]}
 */
const examples = (all, most) => [...groupBy(all.filter(x => x.kind !== 'disk'), x => x.kind).values()].flatMap(same => same.slice(0, most))

/**
 * isMeant tells whether a query has a word for an entry itself, and not only for its subject.
 * @type {(entry: Entry, words: string[]) => boolean}
 */
const isMeant = (entry, words) => needed(words).some(word => `${entry.title} ${keywordsOf(entry.title)}`.toLowerCase().includes(word))

/** @type {(all: Entry[], words: string[]) => Entry[]} */
const actionsOfExamples = (all, words) => examples(all, maxInGroup).flatMap(actionsOf).filter(action => isMeant(action, words))

/** @type {() => Entry[]} */
const pageEntries = () => places.filter(place => may(place.call ?? 'GET /v1/status')).map(({ name, href, keywords }) =>
  ({ title: name, keywords, sign: 'right', open: goTo(href) }))

/** @type {(subjects: Entry[], words: string[]) => Entry[]} */
const tabEntries = (subjects, words) => subjects.flatMap(subject => tabsOf(subject).flatMap(({ name, href }) =>
  name ? [{ title: name, detail: subject.title, keywords: keywordsOf(name), sign: 'right', open: goTo(href) }] : []))
  .filter(tab => isMeant(tab, words))

/** @type {() => Entry[]} */
const guideEntries = () => [...guides].filter(([name]) => name !== 'warning' && may(callOfGuide(name))).map(([name, guide]) =>
  ({ title: guide.title, detail: 'Guide', keywords: `${guide.says} ${guideKeywords[name] ?? ''}`, sign: guide.icon, open: goTo(guideHref(name)) }))

/**
 * pageActions returns the buttons of pages. The names of the given hosts find those of a page that has their settings.
 * @type {(hosts?: string[]) => Entry[]}
 */
const pageActions = (hosts = []) => places.flatMap(({ name, href, buttons = {}, hasHostSettings }) =>
  Object.keys(buttons).filter(text => may(buttons[text])).map(text =>
    ({ title: `${text}…`, detail: name, keywords: [keywordsOf(text), ...hasHostSettings ? hosts : []].join(' '),
      sign: 'plus', open: () => pressOn(href, `${text}…`) })))

/** @type {() => Entry[]} */
const rowActions = () => places.flatMap(({ name, href, actions }) => leadingTo(href, actions, name))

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
