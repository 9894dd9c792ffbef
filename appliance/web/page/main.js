// The frame of the page: the login, the menu, and the view that the address names.
import { h, show, visible } from './dom.js'
import { expect, known, leave, start, stop } from './store.js'
import { ahead, session, status } from './prefetch.js'
import { pages, productAndCluster, sentence } from './parts.js'
import { notice, showUntilRemoved } from './form.js'
import { login, logins, logo } from './login.js'
import { under, views } from './views.js'
import { currentChoices, guidesOfNodes } from './guide_links.js'
import { isLoaded, later, loadAll } from './view_loader.js'
import { count, span } from './format.js'
import { firstProblem, toneOf } from './status_colors.js'
import { whoIs } from './roles.js'
import { icon } from './icons.js'
import { manualLink, sectionOfView } from './manual_links.js'

const top = document.getElementById('top'), main = document.getElementById('main')
let shown = null // the address whose view is shown
let shownTab
/** owner is the identity of the first user of this page, or empty. Nobody else gets to use the page without a reload. */
let owner = ''
let isLeaving = false

/** @type {(who: {name: string, role: string}) => string} */
const identityOf = who => `${who.role} ${who.name}`

logins.onmessage = ({ data }) => {
  if (owner && data !== owner) forgetUser()
}

const openSearch = later('search.js', 'openSearch'), refreshSearch = later('search.js', 'refreshSearch')
const search = () => openSearch.load().then(openSearch)

/** address returns what is behind "#/". What follows a "?" there belongs to the view: it says how a list is sorted, for instance. */
const address = () => location.hash.replace(/^#\/?|\?.*/g, '')

/** decoded reads a part of the address. One that was typed wrongly stays as it is. */
function decoded(part) {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

/** draw shows the view that the address names, or the login if nobody is logged in. */
function draw() {
  if (!known.who) return again()
  const at = address(), [first, ...names] = at.split('/').map(decoded)
  const view = views.find(v => v[0] === first) ?? views[0]
  show(top, h('div', {}, head(view, names[0])))
  const made = h('div', {}, late(), part(view, names))
  if (shown !== at) main.replaceChildren()
  const typing = document.activeElement
  show(main, made)
  if (typing !== document.activeElement && typing.isConnected) typing.focus({ preventScroll: true })
  if (shown !== at) reveal()
  if (shown !== null && shown !== at) {
    main.focus()
    scrollTo(0, 0)
  }
  shown = at
  shownTab = currentChoices().tab
  if (isLoaded('search.js')) refreshSearch()
  // The name of the cluster comes first, because a narrow tab shows only the beginning.
  const cluster = known.answers.get('/v1/status')?.cluster_name
  document.title = visible([cluster, names[0] || view[1], 'pmsApp'].filter(Boolean).join(' – '))
}

/** reveal scrolls the menu, which is wider than a phone, so that the chosen entry is visible. */
function reveal() {
  const nav = top.querySelector('nav'), entry = nav?.querySelector('[aria-current]')
  if (entry) nav.scrollLeft = entry.offsetLeft - nav.offsetLeft - (nav.clientWidth - entry.offsetWidth) / 2
}

/** part returns what a view shows. If the view fails, the page says so, because what it showed before would be old. */
function part(view, names) {
  try {
    return names[0] ? view[3]?.(...names) ?? view[2]() : view[2]()
  } catch (e) {
    console.error(e)
    return h('p', { class: 'error' }, `This page cannot be shown: ${e.message}. The other pages may work.`)
  }
}

/**
 * again shows the login. If a view is shown already, it is put aside with its dialogs, so that the same user gets back
 * what they have typed.
 */
function again() {
  if (isLeaving || document.querySelector('[data-key=login]')) return

  document.title = 'pmsApp'
  if (shown === null) {
    top.replaceChildren()
    main.replaceChildren(login(began))
    return
  }

  const dialog = h('dialog', { 'aria-label': 'Log in again', class: 'over' }, login(who => {
    logins.postMessage(identityOf(who))
    if (identityOf(who) !== owner) return forgetUser()

    dialog.remove()
    bringBack()
    start(who, draw)
  }, 'Your session has expired, or was ended. Log in again to continue. What you have typed is kept for you alone.'))
  const bringBack = putAside(dialog)
  showUntilRemoved(dialog)
}

/**
 * putAside takes everything but one element out of the document, also what a late answer adds. It returns the function
 * that undoes this.
 * @type {(kept: Element | null) => () => void}
 */
function putAside(kept) {
  const aside = new DocumentFragment(), scrolled = scrollY
  const move = () => aside.append(...[...document.body.children].filter(e => e !== kept && !e.matches('template')))
  const observer = new MutationObserver(move)

  move()
  observer.observe(document.body, { childList: true })

  return () => {
    const dialogs = aside.querySelectorAll('dialog[open]')

    observer.disconnect()
    document.body.append(aside)
    scrollTo(0, scrolled)

    for (const dialog of dialogs) { // A dialog that leaves the document is no longer modal.
      dialog.removeAttribute('open')
      dialog.showModal()
    }
  }
}

/**
 * forgetUser reloads the page. Only that is sure to end all that the former user has left in any module: dialogs,
 * forms, and answers.
 * @param {string[]} [warning]  is shown first, until it is closed
 */
function forgetUser(warning) {
  isLeaving = true
  stop()
  history.replaceState(null, '', location.pathname)
  document.title = 'pmsApp'

  const dialog = warning ? notice('Your session was not ended', [warning]) : null
  putAside(dialog)
  if (dialog) dialog.onclose = () => location.reload()
  else location.reload()
}

/** head is the top of the page, with the menu. item is the volume, guide or other item that the view shows. */
function head(view, item) {
  const current = view[0] === 'repairs' && guidesOfNodes.has(item) ? 'nodes' : under.get(view[0]) ?? view[0]
  return h('div', {}, h('a', { class: 'home', href: '#/' }, h('img', { src: logo, alt: '' }), productAndCluster()),
    h('button', { class: 'search-button', 'aria-label': 'Search', 'aria-haspopup': 'dialog', 'aria-keyshortcuts': 'Control+K Meta+K /', onclick: search },
      icon('search'), h('span', {}, 'Search')),
    h('nav', { 'aria-label': 'Views' }, views.filter(v => !under.has(v[0])).map(([path, name]) =>
      h('a', { href: `#/${path}`, 'aria-current': path === current ? 'page' : undefined }, icon(path || 'overview'), name))), pulse(),
    manualLink(sectionOfView(view[0], item, location.hash), [icon('help'), h('span', {}, 'Help')], { class: 'help', 'data-key': 'help' }),
    h('span', { class: 'who' }, whoIs()), h('button', { class: 'small', onclick: logOut }, 'Log out'))
}

/** pulse repeats the level of the headline in every view. */
function pulse() {
  const s = known.answers.get('/v1/status'), all = s?.problems ?? s?.alerts?.filter(a => !a.muted_until) ?? []
  const problems = all.filter(x => x.level !== 'info').length || all.length // notes count only if there is nothing worse
  if (!s?.safety) return ''
  const [level, sign] = known.trouble ? ['bad', 'cross'] : toneOf(s), p = firstProblem(s)
  const text = known.trouble ? 'No answer' : p?.mending || p?.level === 'info' ? 'In progress' : level === 'bad' ? 'Act now'
    : problems ? count(problems, level === 'good' ? 'note' : 'problem') : level === 'good' ? 'Healthy' : 'At risk'
  return h('a', { class: `pulse ${level}`, href: '#/', title: known.trouble ? undefined : (p ?? s.safety).text, 'data-key': 'pulse' }, icon(sign), h('span', {}, text))
}

/**
 * logOut ends the session. If the node could not end it, somebody else may go on using it, so the page tells the user.
 */
async function logOut(e) {
  const button = e.currentTarget
  button.disabled = true // while no node leads it takes some seconds
  const r = await fetch('/session', { method: 'DELETE' }).catch(() => null)
  button.disabled = false
  if (!r) return notice('You are still logged in', 'This node did not answer. Try again in a moment. If others use this browser, close all its windows.')
  const why = r.ok ? null : (await r.json().catch(() => null))?.error
  logins.postMessage('')
  forgetUser(why ? [sentence(why.message), ' ', sentence(why.hint)] : undefined)
}

/**
 * patient is how long the cluster may be without a leader, in ms, before the page says so. A failover takes some
 * seconds.
 */
const patient = 5000

/** late says that what is shown may be old, and links to the other nodes, which may know more. */
function late() {
  const say = text => h('p', { class: 'late', role: 'status', 'data-key': 'late' }, text, ' ', pages(), ' ', manualLink('RECOVERY', 'Open the troubleshooting guide'))
  if (known.trouble) return say(`This node has not answered for ${span(Math.max(1, (Date.now() - known.since) / 1000))}. What you see is from before that.`)
  const lost = known.leaderless && Date.now() - known.leaderless
  return lost > patient ? say(`There has been no quorum for at least ${span(lost / 1000)}, so I/O is paused, and nothing can be changed. What you see may be out of date.`) : ''
}

/** began shows the page to a user who has just logged in. */
function began(who) {
  owner = identityOf(who)
  logins.postMessage(owner)
  main.replaceChildren()
  start(who, draw)
}

addEventListener('keydown', e => {
  const isShortcut = e.ctrlKey || e.metaKey ? e.key === 'k' : e.key === '/' && !e.target.closest('input, textarea, select')
  if (!isShortcut || !known.who) return

  e.preventDefault()
  search()
})
addEventListener('resize', reveal)
addEventListener('hashchange', () => {
  if (address() !== shown || currentChoices().tab !== shownTab) leave()
  draw()
})

const who = await session
if (who) {
  owner = identityOf(who)
  ahead.forEach((answer, path) => expect(path, answer))
  await views.find(v => v[0] === address())?.[2].load() // so that the page is not drawn a first time without it
  main.replaceChildren()
  start(who, draw, await status)
} else {
  draw()
}
// The other views are loaded before anybody needs them, because this node may be gone by then.
setTimeout(loadAll, 300)
