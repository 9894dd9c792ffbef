// @ts-check
// The form that the pages of all subjects share: the name and the state, a toolbar, warnings, figures, and tabs.
import { h } from './dom.js'
import { digits, slug } from './format.js'
import { currentChoices } from './guide_links.js'
import { controlsIn, menuButton } from './menu.js'
import { heading } from './widgets.js'

/**
 * @typedef {object} Tab
 * @property {string} name
 * @property {() => any} [show]  is called only for the chosen tab, so that the others cause no requests
 * @property {string} [href]  for a tab that is a view of its own
 * @property {number} [count]
 */

/**
 * @typedef {object} Page
 * @property {string} title
 * @property {string} href  the address of its first tab
 * @property {(Tab | false | undefined)[]} tabs
 * @property {string} [chosen]  the name of the chosen tab, if that has an href
 * @property {string[]} [back]  the address and the name of the list that has the subject
 * @property {string} [sign]  the name of an icon
 * @property {any} [badge]
 * @property {any} [says]
 * @property {any[]} [toolbar]  the frequent actions
 * @property {any[]} [menu]  the other actions
 * @property {any} [notes]  warnings, and what else all tabs show
 * @property {any} [figures]
 */

/** @type {(pageHref: string, name: string) => string} */
export const tabHref = (pageHref, name) => `${pageHref}?tab=${slug(name)}`

/**
 * page shows a subject. An address with an unknown tab shows the first one.
 * @param {Page} p
 */
export function page({ title, href, tabs, chosen, toolbar = [], menu = [], notes, figures, ...about }) {
  const all = tabs.filter(tab => !!tab)
  const current = all.find(tab => chosen ? tab.name === chosen : !tab.href && slug(tab.name) === currentChoices().tab) ?? all[0]
  const links = all.map((tab, i) => h('a', { href: tab.href ?? (i ? tabHref(href, tab.name) : href), 'data-key': tab.name, 'aria-current': tab === current && 'page' },
    tab.name, !!tab.count && h('span', { class: 'count' }, digits(tab.count))))

  return h('div', { 'data-key': href },
    heading(title, about, ...controlsIn([toolbar, menuButton(title, menu, 'More')])),
    h('div', { class: 'notes' }, notes), figures,
    h('nav', { class: 'tabs', 'data-key': 'tabs', 'aria-label': `Tabs of ${title}` }, links),
    h('div', { 'data-key': `tab ${current.name}` }, current.show?.()))
}
