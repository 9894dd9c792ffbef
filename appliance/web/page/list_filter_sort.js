// @ts-check
// Filtering, grouping, sorting and paging of lists. These are pure functions, which do not touch the DOM.
import { groupBy } from './format.js'

/**
 * A View is the user's choice of search, filter, order and page. It is stored in the URL.
 * @typedef {object} View
 * @property {string} find  words that an item must all contain
 * @property {string} only  the name of a filter
 * @property {string} sort  the name of an order; with "-" before it, the order is reversed
 * @property {boolean} flat  the items are not grouped
 * @property {number} page  the first one is 1
 */

/**
 * A Plan says how the items of a list are searched, filtered and sorted. A sort function gets the first item of a
 * group, and the whole group. Rows for which it returns undefined come last.
 * @template T
 * @typedef {object} Plan
 * @property {(item: T) => string} key
 * @property {(item: T) => string} text  what is searched
 * @property {(item: T) => string} [group]  items with the same text are a group; an empty text is none
 * @property {Map<string, (item: T) => unknown>} filters
 * @property {Map<string, (first: T, all: T[]) => string | number | undefined>} orders
 * @property {string} sort  the order that counts if the user has chosen none, and between equal rows
 */

/**
 * A Line is a row of the table. It has one item, or all matching items of a group. `open` is there if it has several.
 * `group` says that it stands for a group, and `inner` that it is listed under the line of its group.
 * @template T
 * @typedef {{key: string, items: T[], group?: boolean, open?: boolean, inner?: boolean}} Line
 */

/** perPage is how many lines a page has. The browser draws no others, so a list of any length is fast. */
export const perPage = 25

/**
 * viewOf reads a view from the query of a URL. If several lists share a URL, their prefixes differ.
 * @param {string} query
 * @param {string} prefix
 * @returns {View}
 */
export function viewOf(query, prefix) {
  const all = new URLSearchParams(query), get = (/** @type {string} */ name) => all.get(prefix + name) ?? ''
  return { find: get('find'), only: get('only'), sort: get('sort'), flat: !!get('flat'), page: Math.max(1, parseInt(get('page')) || 1) }
}

/**
 * queryWith returns a query with some values changed. It leaves out what is the default.
 * @param {string} query
 * @param {string} prefix
 * @param {Record<string, string | number | boolean>} changes
 */
export function queryWith(query, prefix, changes) {
  const all = new URLSearchParams(query)
  for (const [name, value] of Object.entries(changes)) {
    if (!value || value === 1) all.delete(prefix + name)
    else all.set(prefix + name, value === true ? '1' : String(value))
  }
  return String(all)
}

/**
 * naturalSortKey returns a text by which names are sorted as people expect: disk-2 comes before disk-10.
 * @param {string} name
 */
const naturalSortKey = name => name.toLowerCase().replace(/\d+/g, digits => digits.padStart(20, '0'))

/**
 * sortGroups sorts groups by an order, which may begin with "-". Equal ones stay as they are.
 * @template T
 * @param {T[][]} groups
 * @param {Plan<T>} plan
 * @param {string} sort
 */
function sortGroups(groups, plan, sort) {
  const order = plan.orders.get(sort.replace(/^-/, '')), sign = sort.startsWith('-') ? -1 : 1
  if (!order || groups.length < 2) return groups
  const texts = new Map() // many snapshots have the same name
  const valued = groups.map(items => {
    const value = order(items[0], items)
    return { items, value: typeof value !== 'string' ? value : texts.get(value) ?? texts.set(value, naturalSortKey(value)).get(value) }
  })
  valued.sort(({ value: a }, { value: b }) => a === b ? 0 : a === undefined ? 1 : b === undefined ? -1 : a < b ? -sign : sign)
  return valued.map(x => x.items)
}

/**
 * arrange returns the lines of the page that a view asks for, with the items that match on all pages, and for each
 * filter how many items it would leave.
 * @template T
 * @param {T[]} items
 * @param {Plan<T>} plan
 * @param {View} view
 * @param {Set<string>} toggled  the groups that the user has opened or, during a search, closed
 */
export function arrange(items, plan, view, toggled) {
  const words = view.find.toLowerCase().split(/\s+/).filter(Boolean), filter = plan.filters.get(view.only)
  const found = !words.length ? items : items.filter(item => {
    const searched = plan.text(item).toLowerCase()
    return words.every(word => searched.includes(word))
  })
  const matching = filter ? found.filter(filter) : found
  const groupOf = (/** @type {T} */ item) => !view.flat && plan.group?.(item) || ''
  const groups = groupBy(matching, item => groupOf(item) || plan.key(item))
  const sort = plan.orders.has(view.sort.replace(/^-/, '')) ? view.sort : plan.sort
  const order = (/** @type {T[][]} */ list) => sortGroups(sort === plan.sort ? list : sortGroups(list, plan, plan.sort), plan, sort)
  /** @type {Line<T>[]} */
  const lines = []
  for (const members of order([...groups.values()])) {
    const group = groupOf(members[0]), open = members.length > 1 ? toggled.has(group) !== words.length > 0 : undefined
    lines.push({ key: group || plan.key(members[0]), items: members, group: !!group, open })
    if (open) for (const one of order(members.map(item => [item]))) lines.push({ key: plan.key(one[0]), items: one, inner: true })
  }
  const pages = Math.max(1, Math.ceil(lines.length / perPage)), page = Math.min(view.page, pages), from = (page - 1) * perPage
  // A page that begins within a group repeats the line of the group.
  const head = lines[from]?.inner ? lines.slice(0, from).filter(l => !l.inner).slice(-1) : []
  return { lines: [...head, ...lines.slice(from, from + perPage)], page, pages, sort, matching, found: found.length,
    counts: new Map([...plan.filters].map(([name, is]) => [name, found.filter(is).length])) }
}
