// The parts that views are made of: tables, badges, lines to copy, errors. Forms and questions are in form.js.
import { h, visible } from './dom.js'
import { Refused } from './api.js'
import { found, known, redraw } from './store.js'
import { dailyWork, may } from './roles.js'
import { ago, bytes, digits, runnable, time } from './format.js'
import { withControls } from './guide_links.js'

/** badge shows a state in a few words. kind is good, busy, bad or quiet. */
export const badge = (kind, text) => h('span', { class: `badge ${kind}${text.length > 24 ? ' long' : ''}` }, text)

/** hintLine is a line of small print below a value. */
export const hintLine = (...text) => h('div', { class: 'hint' }, text)

/**
 * unbroken keeps an address or a version in one line. A long one may break, so that it does not widen its table.
 * @param {string} [text]
 */
export const unbroken = (text = '') => text && text.length <= 21 ? h('span', { class: 'whole' }, text) : text

/** long is the number of rows from which on a table has a search field. */
const long = 15

/**
 * table shows rows of cells under a head. On a phone each row is a card, and each cell has its head beside it. A column
 * that is empty in all rows is left out. If a row can stand for several items, `all` is the number of all items.
 */
export function table(caption, heads, rows, empty, all = rows.length) {
  if (!rows.length) return h('p', { class: 'empty' }, empty)
  const full = heads.map((_, i) => rows.some(r => !blank(r.cells[i])))
  heads = heads.filter((_, i) => full[i])
  const looks = found.get(caption)?.toLowerCase() ?? ''
  const shown = rows.map(({ key, cells }) => h('tr', { 'data-key': key }, cells.filter((_, i) => full[i]).map((c, i) =>
    i === 0 ? h('th', { scope: 'row' }, c) : h('td', { 'data-head': heads[i] }, c)))).filter(r => r.textContent.toLowerCase().includes(looks))
  return [all < long && !looks ? '' : h('input', { type: 'search', class: 'find', placeholder: 'Search', 'aria-label': `Search in ${caption}`,
    'data-key': `find ${caption}`, oninput: e => {
      found.set(caption, e.target.value.trim())
      redraw()
    } }),
  shown.length ? h('table', {}, h('caption', { class: 'unseen' }, caption),
    h('thead', {}, h('tr', {}, heads.map(x => h('th', { scope: 'col' }, x || h('span', { class: 'unseen' }, 'Actions'))))),
    h('tbody', {}, shown)) : h('p', { class: 'empty' }, 'Nothing matches the search.')]
}

const blank = cell => Array.isArray(cell) ? cell.every(blank) : cell === '' || cell === false || cell === undefined || cell === null

/** bar shows how full something is, as a bar and as text. */
export function bar(label, value, most, text) {
  const share = most > 0 ? Math.min(1, value / most) : 0
  return h('span', { class: 'bar' },
    h('progress', { max: 1, value: share.toFixed(3), 'aria-label': label, class: share > 0.9 ? 'full' : '' }),
    h('span', {}, text ?? `${bytes(value)} of ${bytes(most)}`))
}

/**
 * timeAgo says how long ago something was, and has the exact time as its tooltip.
 * @param {string} t
 */
export const timeAgo = t => h('time', { datetime: t, title: time(t) }, ago(t))

/** commas puts commas between texts or links. */
export const commas = all => all.map((x, i) => [i ? ', ' : '', x])

/** named is how many items of a list in a text are named. */
const named = 8

/** listing shows texts or links with commas between them. The rest of a long list is folded. */
export function listing(all) {
  return all.length <= named + 1 ? commas(all)
    : [commas(all.slice(0, named)), h('details', {}, h('summary', {}, `and ${digits(all.length - named)} more`), commas(all.slice(named)))]
}

/** poolName names a pool in the address of its page. Two pools of a node may have had the same path. */
export const poolName = (n, p) => `${n.name}:${n.pools.filter(q => q.path === p.path).length > 1 ? p.id : p.path}`

/** nodeHref is the address of a node's page or, with a poolName, of a pool's. */
export const nodeHref = name => `#/nodes/${encodeURIComponent(name)}`

export const nodeLink = name => h('a', { href: nodeHref(name) }, name)

/** poolLink links to the page of a pool. */
export const poolLink = (n, p, text = p.path) => h('a', { class: 'pool', href: nodeHref(poolName(n, p)) }, text)

/** line shows a command, with a button that copies it. */
export function line(commands) {
  const text = runnable(commands)
  return h('div', { class: 'line' }, h('code', {}, text), copyButton(text, `Copy: ${text}`, b => b.previousSibling))
}

/**
 * copyButton copies a text. If the browser denies the clipboard API, it selects the element that shownIn(button)
 * returns, and copies the selection. If that fails too, the user can copy what is selected.
 */
export function copyButton(text, label, shownIn) {
  return h('button', {
    type: 'button', class: 'small', 'aria-label': label, 'data-keep': `${label} ${text}`, // a redraw keeps "Copied"
    onclick: async e => {
      const b = e.currentTarget
      try {
        await navigator.clipboard.writeText(text)
        b.textContent = 'Copied'
      } catch {
        getSelection().selectAllChildren(shownIn(b))
        b.textContent = document.execCommand('copy') ? 'Copied' : 'Selected'
      }
      b.ariaLabel = null // so that screen readers say the result, too
      setTimeout(() => Object.assign(b, { textContent: 'Copy', ariaLabel: visible(label) }), 1500)
    },
  }, 'Copy')
}

/** press is a small button that opens a dialog. Users see it only if they may make the call of that dialog. */
export const press = (text, onclick, danger, call = dailyWork) => !may(call) ? ''
  : h('button', { type: 'button', class: `small${danger ? ' danger' : ''}`, 'aria-haspopup': 'dialog', onclick }, text)

/** smallButton acts at once, without a dialog. */
export const smallButton = (text, onclick) => h('button', { type: 'button', class: 'small', onclick }, text)

/** linkButton is a link that looks like a small button. */
export const linkButton = (text, href) => h('a', { class: 'button small', href }, text)

/**
 * pages links to this page on the other nodes, as far as they are known. If the address of this page is the virtual
 * one, which is no node's own, it links to all nodes. It leaves out nodes that are dead. If all others seem to be dead,
 * perhaps only this node has lost its network, and the browser can reach the others: then it links to all of them.
 */
export function pages() {
  const others = known.nodes.filter(n => n.api && n.api !== location.host)
  const up = others.filter(n => n.state === 'alive' || n.state === 'suspect')
  if (!others.length) return ''
  return [up.length ? 'The same page on other nodes: ' : 'This node does not reach the others. If they are online, use their web interfaces: ',
    commas((up.length ? up : others).map(n => h('a', { href: `https://${n.api}/${location.hash}` }, n.name))), '.']
}

/** trouble shows an error, and what to do about it. */
export function trouble(e) {
  if (!(e instanceof Refused)) return h('p', { class: 'error', role: 'alert' }, 'This node does not answer. ', pages() || 'Try the web interface of another node.')
  return h('p', { class: 'error', role: 'alert' }, sentence(e.message), e.hint ? h('span', { class: 'hint' }, sentence(e.hint)) : '')
}

/** command matches a text that begins with the name of a program, which must stay in small letters. */
const command = /^(pmsapp|systemctl|journalctl|apt|ss|ip|wipefs|chown|chmod|esxcli|iscsiadm)\s/

/**
 * isName tells whether a word is the name of something that the page has loaded, or that the user has typed.
 * @param {string} word
 */
const isName = word => [...known.answers.values()].flatMap(x => [x, x.volumes, x.nodes].flat()).some(x => x?.name === word) ||
  [...document.forms ?? []].some(form => [...form.elements].some(field => field.value === word))

/**
 * capital makes a text a sentence, with a capital and a full stop. A name or a command at its beginning stays as it is.
 */
export function capital(s) {
  if (!s) return ''

  const word = /^[a-z]+(?=[\s,:;]|\.( |$))/.exec(s)?.[0]

  return (word && !command.test(s) && !isName(word) ? s[0].toUpperCase() + s.slice(1) : s) + (/[.!?:]$/.test(s) ? '' : '.')
}

/** asSentences joins texts, such as a message and its hint, as sentences. It leaves out empty ones. */
export const asSentences = (...texts) => texts.filter(Boolean).map(capital).join(' ')

/** sentence shows a message of a node as a sentence, with links to the manual and to the controls that it means. */
export const sentence = s => withControls(capital(s))

/** loading stands in for an answer that has not come yet. */
export const loading = () => h('p', {}, 'Loading …')

/**
 * whenLoaded shows "Loading" until a response has arrived, and then its error or the result of `show`.
 * @type {(answer: any, show: (answer: any) => any) => any}
 */
export const whenLoaded = (answer, show) => !answer ? loading() : answer.refused ? trouble(answer.refused) : show(answer)

/** part is a section for an answer. The answer may not have come yet, or may be an error. */
export const part = (title, answer, show) => h('section', {}, h('h2', {}, title), whenLoaded(answer, show))

/** productAndCluster is the title of the menu. The cluster's name there tells a site from its standby. */
export function productAndCluster() {
  const name = known.answers.get('/v1/status')?.cluster_name
  return h('div', {}, 'pmsApp', name && hintLine(name))
}
