// @ts-check
// A list of any length, which users search, filter, sort and select from. list_filter_sort.js decides what it shows.
import { h } from './dom.js'
import { digits, slug } from './format.js'
import { redraw } from './store.js'
import { press, smallButton } from './parts.js'
import { dailyWork, may } from './roles.js'
import { icon } from './icons.js'
import { arrange, queryWith, viewOf } from './list_filter_sort.js'

/**
 * A Column gets the items of a line, and the first of them. With `by` the list can be sorted by it; `down` says that
 * the highest value comes first. A column that is empty in all lines of the page is left out.
 * @template T
 * @typedef {object} Column
 * @property {string} head
 * @property {(first: T, all: T[], line: import('./list_filter_sort.js').Line<T>) => any} cell
 * @property {(first: T, all: T[]) => string | number | undefined} [by]
 * @property {boolean} [down]
 * @property {string} [class]
 */

/**
 * @template T
 * @typedef {object} List
 * @property {string} caption
 * @property {string} [id]  tells the list from others with the same caption
 * @property {string} [prefix]  of its keys in the URL, if the view has several lists
 * @property {(item: T) => string} key
 * @property {(item: T, line: import('./list_filter_sort.js').Line<T>) => string} name
 * @property {(item: T) => string} text  what is searched
 * @property {(item: T) => string} [group]
 * @property {Column<T>[]} columns  the first one names the line
 * @property {string} [sort]  the head of the column by which it is sorted at first
 * @property {[string, (item: T) => unknown][]} [filters]
 * @property {[string, (chosen: T[]) => void, boolean?, ((item: T) => boolean)?][]} [actions]  the text, what it does, whether it is
 *   dangerous, and to which items it is limited
 * @property {any} [tools]  more controls above the list
 */

/** maxWithoutToolbar is the number of items up to which a list needs no search and no filters. */
const maxWithoutToolbar = 5

/**
 * listStates has for each list the state that is not in the URL: the keys of the selected items, the groups that were
 * opened or closed, and the line that was selected last. They outlast the view, so they are still there after Back.
 * @type {Map<string, {selected: Set<string>, toggled: Set<string>, last: string}>}
 */
const listStates = new Map()

/** query returns what follows the "?" in the URL. */
export const query = () => location.hash.replace(/^[^?]*\??/, '')

/**
 * choose puts what the user has chosen into the URL. Back undoes that, unless it replaces the last choice.
 * @param {Record<string, string | number | boolean>} changes
 */
export function choose(changes, prefix = '', replaces = false) {
  const q = queryWith(query(), prefix, changes)
  history[replaces ? 'replaceState' : 'pushState'](null, '', location.hash.replace(/\?.*/, '') + (q && `?${q}`))
  redraw()
}

/**
 * list shows items as a table.
 * @template T
 * @param {T[]} items
 * @param {List<T>} l
 */
export function list(items, l) {
  const id = `list ${l.caption} ${l.id ?? ''}`, prefix = l.prefix ?? '', view = viewOf(query(), prefix)
  const memory = listStates.get(id) ?? { selected: new Set(), toggled: new Set(), last: '' }
  listStates.set(id, memory)
  const sortOf = (/** @type {Column<T>} */ c) => (c.down ? '-' : '') + slug(c.head)
  const shown = arrange(items, { ...l, sort: sortOf(l.columns.find(c => c.head === l.sort) ?? l.columns[0]),
    orders: new Map(l.columns.flatMap(c => c.by ? [[slug(c.head), c.by]] : [])),
    filters: new Map(l.filters?.map(([name, is]) => [slug(name), is])) }, view, memory.toggled)
  /** @type {Parts<T>} */
  const p = { l, view, shown, memory, sortOf, selects: !!l.actions?.length && may(dailyWork), items,
    set: (changes, replaces) => choose({ page: 1, ...changes }, prefix, replaces) }
  const find = () => /** @type {HTMLElement | null} */ (document.querySelector(`[data-key="${CSS.escape(id)}"]`)), arrives = !find()
  queueMicrotask(() => restoreControls(find(), arrives))
  return h('div', { class: 'list', 'data-key': id, onkeydown: moveFocusByArrow, onclick: rememberScroll },
    items.length > maxWithoutToolbar || view.find || view.only ? toolbar(p) : '',
    shown.lines.length ? table(p) : h('p', { class: 'empty', role: 'status' }, 'Nothing matches. ',
      smallButton('Show all', () => p.set({ find: '', only: '' }))),
    pager(p, find), selectionBar(p))
}

/**
 * Parts is the state that the toolbar, the table, the pager and the selection bar of a list share.
 * @template T
 * @typedef {object} Parts
 * @property {List<T>} l
 * @property {T[]} items
 * @property {import('./list_filter_sort.js').View} view
 * @property {ReturnType<typeof arrange<T>>} shown
 * @property {{selected: Set<string>, toggled: Set<string>, last: string}} memory
 * @property {boolean} selects
 * @property {(c: Column<T>) => string} sortOf
 * @property {(changes: Record<string, string | number | boolean>, replaces?: boolean) => void} set
 */

/**
 * restoreControls sets the values of the controls once the list is in the DOM, because attributes cannot do that. After
 * Back it also focuses the link by which the user left the list.
 * @param {HTMLElement | null} e
 * @param {boolean} arrives
 */
function restoreControls(e, arrives) {
  for (const x of /** @type {NodeListOf<HTMLInputElement>} */ (e?.querySelectorAll('[data-is]') ?? [])) {
    const { is = '' } = x.dataset
    if (x.type === 'checkbox') Object.assign(x, { checked: is === 'all', indeterminate: is === 'some' })
    else if (x.value !== is) x.value = is
  }
  const link = arrives && [...e?.querySelectorAll('a') ?? []].find(a => a.href === history.state?.left)
  if (!link) return
  link.focus({ preventScroll: true })
  scrollTo(0, history.state.scrolled)
}

/** @param {MouseEvent} e */
function rememberScroll(e) {
  const link = /** @type {Element} */ (e.target).closest('a')
  if (link) history.replaceState({ left: link.href, scrolled: scrollY }, '')
}

/**
 * moveFocusByArrow moves the focus to the same kind of control in the line above or below, so that Tab need not visit
 * them all.
 * @param {KeyboardEvent} e
 */
function moveFocusByArrow(e) {
  const at = /** @type {HTMLElement} */ (e.target), row = at.closest('tbody tr')
  const next = e.key === 'ArrowDown' ? row?.nextElementSibling : e.key === 'ArrowUp' ? row?.previousElementSibling : null
  const to = /** @type {HTMLElement | null | undefined} */ (next?.querySelector(at.localName) ?? next?.querySelector('a, input, button'))
  if (!to || e.altKey) return
  e.preventDefault()
  to.focus()
}

/**
 * @template T
 * @param {Parts<T>} p
 */
function toolbar({ l, items, view, shown, memory, sortOf, set }) {
  const filter = (/** @type {string} */ text, /** @type {string} */ only, /** @type {number} */ n) => h('button', { type: 'button', class: 'small',
    'data-key': `only ${only}`, 'aria-pressed': String(view.only === only), onclick: () => set({ only }) }, text, ' ', h('span', { class: 'count' }, digits(n)))
  const filters = (l.filters ?? []).filter(([name, is]) => view.only === slug(name) || items.some(is))
  return h('div', { class: 'toolbar', 'data-key': 'toolbar' },
    h('input', { type: 'search', class: 'find', placeholder: 'Search', 'aria-label': `Search in ${l.caption}`, 'data-is': view.find, 'data-key': 'find',
      oninput: (/** @type {any} */ e) => {
        if (!view.find || !e.target.value) memory.toggled.clear()
        set({ find: e.target.value }, !!view.find)
      } }),
    filters.length ? h('div', { class: 'ranges', role: 'group', 'aria-label': `Filter of ${l.caption}` }, filter('All', '', shown.found),
      filters.map(([name]) => filter(name, slug(name), shown.counts.get(slug(name)) ?? 0))) : '',
    h('div', { class: 'tools', 'data-key': 'tools' }, l.tools,
      l.group && items.some(l.group) ? h('button', { type: 'button', class: 'small', 'aria-pressed': String(!view.flat), onclick: () => set({ flat: !view.flat }) }, 'Grouped') : '',
      // A phone does not show the heads of the columns.
      h('select', { class: 'sorts', 'aria-label': `Order of ${l.caption}`, 'data-is': shown.sort, onchange: (/** @type {any} */ e) => set({ sort: e.target.value }) },
        l.columns.filter(c => c.by).map(c => h('option', { value: shown.sort.replace(/^-/, '') === slug(c.head) ? shown.sort : sortOf(c) }, `By ${c.head.toLowerCase()}`)))),
    h('span', { class: 'unseen', role: 'status' }, view.find || view.only ? `${shown.matching.length} found` : ''))
}

/**
 * @template T
 * @param {Parts<T>} p
 */
function table(p) {
  const { l, shown, memory, selects } = p, blank = (/** @type {any} */ c) => [c].flat(3).every(x => !x && x !== 0)
  const cells = shown.lines.map(line => l.columns.map(c => c.cell(line.items[0], line.items, line)))
  const full = l.columns.map((_, i) => i).filter(i => !i || cells.some(row => !blank(row[i]))), nests = shown.lines.some(line => line.open !== undefined)
  return h('table', { 'data-key': 'table', class: selects && 'selects' }, h('caption', { class: 'unseen' }, l.caption),
    h('thead', {}, h('tr', {}, selects && h('td', { class: 'tick' }, selectBox(p, `Select all ${shown.matching.length}`, shown.matching, '')), full.map(i => columnHeader(p, l.columns[i])))),
    h('tbody', {}, shown.lines.map((line, n) => {
      const name = l.name(line.items[0], line)
      const opener = line.open === undefined ? h('span', { class: 'opener' }) : h('button', { type: 'button', class: 'plain opener', 'aria-expanded': String(line.open),
        'aria-label': `Parts of ${name}`, onclick: () => {
          if (!memory.toggled.delete(line.key)) memory.toggled.add(line.key)
          redraw()
        } }, icon('right'))
      return h('tr', { 'data-key': line.key, class: line.inner && 'inner' }, selects && h('td', { class: 'tick' }, selectBox(p, `Select ${name}`, line.items, line.key)),
        full.map(i => i ? h('td', { 'data-head': l.columns[i].head, class: l.columns[i].class }, cells[n][i])
          : h('th', { scope: 'row' }, h('div', {}, nests && opener, cells[n][0]))))
    })))
}

/**
 * @template T
 * @param {Parts<T>} p
 * @param {Column<T>} c
 */
function columnHeader({ shown, sortOf, set }, c) {
  const name = slug(c.head), way = shown.sort === name ? 'ascending' : shown.sort === `-${name}` ? 'descending' : undefined
  const sort = way === 'ascending' ? `-${name}` : way ? name : sortOf(c)
  return h('th', { scope: 'col', class: c.class, 'aria-sort': way, 'data-key': `head ${name}` }, !c.by ? c.head || h('span', { class: 'unseen' }, 'Actions')
    : h('button', { type: 'button', class: 'plain', onclick: () => set({ sort }) }, c.head, icon(way === 'ascending' ? 'up' : 'down')))
}

/**
 * selectBox is the box that selects some items. With Shift it also selects the lines back to the one that was selected
 * last.
 * @template T
 * @param {Parts<T>} p
 * @param {string} label
 * @param {T[]} items
 * @param {string} key  of the line
 */
function selectBox({ l, shown, memory }, label, items, key) {
  const n = items.filter(item => memory.selected.has(l.key(item))).length
  return h('label', {}, h('input', { type: 'checkbox', 'aria-label': label, 'data-is': !n ? 'none' : n < items.length ? 'some' : 'all', onclick: (/** @type {MouseEvent} */ e) => {
    const [from, to] = [key, memory.last].map(k => shown.lines.findIndex(line => line.key === k)).sort((a, b) => a - b)
    const between = e.shiftKey && from >= 0 ? shown.lines.slice(from, to + 1).filter(line => !line.open).flatMap(line => line.items) : []
    for (const item of [...items, ...between]) memory.selected[n < items.length ? 'add' : 'delete'](l.key(item))
    memory.last = key
    redraw()
  } }))
}

/**
 * @template T
 * @param {Parts<T>} p
 * @param {() => HTMLElement | null} find  returns the list in the document
 */
function pager({ l, shown: { page, pages: last }, set }, find) {
  const to = (/** @type {number} */ n, /** @type {any} */ text = n, /** @type {string} */ label = `Page ${n}`) => h('button', { type: 'button', class: 'small plain',
    'data-key': label, 'aria-label': label, 'aria-current': text === page && 'page', 'aria-disabled': n < 1 || n > last, onclick: () => {
      if (n < 1 || n > last) return
      set({ page: n })
      const top = /** @type {HTMLElement | null | undefined} */ (find()?.querySelector('tbody :is(a, input, button)'))
      top?.focus({ preventScroll: true })
      find()?.scrollIntoView()
    } }, text)
  const near = [...new Set([1, page - 2, page - 1, page, page + 1, page + 2, last])].filter(n => n >= 1 && n <= last).sort((a, b) => a - b)
  return last > 1 && h('nav', { class: 'pages', 'data-key': 'pages', 'aria-label': `Pages of ${l.caption}` }, to(page - 1, icon('left'), 'Previous page'),
    near.map((n, i) => [i && n > near[i - 1] + 1 ? h('span', {}, '…') : '', to(n)]), to(page + 1, icon('right'), 'Next page'))
}

/**
 * selectionBar has the actions for the selected items. It stays visible while the list scrolls.
 * @template T
 * @param {Parts<T>} p
 */
function selectionBar({ l, items, shown, memory: { selected }, selects }) {
  const is = (/** @type {T} */ item) => selected.has(l.key(item)), chosen = selects && selected.size ? items.filter(is) : []
  if (chosen.length < selected.size) { // what was deleted must not be selected when it is restored
    selected.clear()
    for (const item of chosen) selected.add(l.key(item))
  }
  if (!chosen.length) return ''
  const hidden = chosen.length - shown.matching.filter(is).length
  return h('div', { class: 'selection', role: 'group', 'aria-label': 'Actions for the selection', 'data-key': 'selection' },
    h('b', { role: 'status' }, `${digits(chosen.length)} selected`, hidden ? `, ${digits(hidden)} of them not shown` : ''),
    l.actions?.map(([text, act, danger, suits = () => true]) => chosen.some(suits) && press(text, () => act(chosen.filter(suits)), danger)),
    h('button', { type: 'button', class: 'small plain', onclick: (/** @type {any} */ e) => {
      e.target.closest('.list').querySelector('input')?.focus({ preventScroll: true })
      selected.clear()
      redraw()
    } }, 'Select none'))
}
