// @ts-check
// Runs the whole page without a browser. Requests and timers wait in queues until settle or elapse takes them, so their
// order is always the same, and no time passes.
import { mock } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Element, Node, root } from './dom.mjs'

/**
 * @typedef {{method: string, path: string, body?: any}} Request
 * @typedef {{status: number, body: any}} Answer
 * @typedef {(request: Request) => Answer | Promise<Answer>} Cluster
 */

/** @type {{request: Request, deliver: (answer: Answer) => void}[]} */
const requests = []
/** @type {Map<number, {run: () => void, due: number}>} */
const timers = new Map()
let lastTimer = 0
let elapsed = 0
let hash = '#/'
/** @type {Cluster} */
let cluster

/** errors has what the page has written to the console, which it does if a view throws. */
export const errors = /** @type {unknown[]} */ ([])

/** @type {(name: string, id?: string) => Element} */
function addElement(name, id = name) {
  const e = new Element(name)
  e.setAttribute('id', id)

  return e
}

export const body = addElement('body')
export const main = addElement('main')
body.append(addElement('header', 'top'), main)
root.append(body)

const events = new EventTarget()

/** @param {string} address */
function navigate(address) {
  const event = Object.assign(new Event('hashchange'), { oldURL: `https://node/${hash}`, newURL: `https://node/${address}` })

  hash = address
  setTimeout(() => events.dispatchEvent(event))
}

/** @type {(state: unknown, title: string, address?: string) => void} */
function replaceState(_state, _title, address = hash) {
  hash = address
}

class Observer {
  observe() {}
  disconnect() {}
}

process.env.TZ = 'UTC'
performance.now = () => elapsed
console.error = error => errors.push(error)
Object.defineProperty(globalThis, 'localStorage', { value: { getItem: () => null, setItem() {} } })

Object.assign(globalThis, {
  Node, Element, HTMLElement: Element, HTMLTemplateElement: class {}, MutationObserver: Observer, ResizeObserver: Observer,
  BroadcastChannel: class { postMessage() {} },
  CSS: { escape: String },
  innerWidth: 1280, innerHeight: 800, scrollY: 0, scrollTo() {},
  addEventListener: events.addEventListener.bind(events),
  history: { replaceState, pushState: replaceState },

  location: {
    host: 'node', hostname: 'node', origin: 'https://node', replace: navigate,
    get hash() { return hash },
    set hash(address) { if (address !== hash) navigate(address) },
  },

  document: {
    body, documentElement: root, activeElement: body,
    hidden: true, // so that the page does not poll
    get forms() { return root.querySelectorAll('form') },
    addEventListener() {},
    createElement: (/** @type {string} */ name) => new Element(name),
    createElementNS: (/** @type {string} */ _, /** @type {string} */ name) => new Element(name),
    getElementById: (/** @type {string} */ id) => root.querySelector(`[id="${id}"]`),
    querySelector: root.querySelector.bind(root),
    querySelectorAll: root.querySelectorAll.bind(root),
  },

  clearTimeout: (/** @type {number} */ timer) => timers.delete(timer),
  setTimeout(/** @type {() => void} */ run, delay = 0) {
    timers.set(++lastTimer, { run, due: elapsed + delay })
    return lastTimer
  },

  /** @type {(path: string, options?: {method?: string, body?: string}) => Promise<object>} */
  fetch: (path, { method = 'GET', body } = {}) => new Promise(resolve => requests.push({
    request: { method, path: path === '/session' ? '/v1/login' : path, body: body && JSON.parse(body) },
    deliver: ({ status, body }) => resolve({
      status, ok: status === 200, text: async () => JSON.stringify(body), json: async () => structuredClone(body) }),
  })),
})

/** settle answers the requests and runs the timers that are due, until there are no more. */
export async function settle() {
  for (let rounds = 0; rounds < 200; rounds++) {
    await nextTurn()

    const waiting = requests.splice(0)
    const answers = await Promise.all(waiting.map(({ request }) => cluster(request)))
    waiting.forEach(({ deliver }, i) => deliver(answers[i]))
    if (waiting.length) continue

    const due = [...timers].filter(([, timer]) => timer.due <= elapsed)
    if (!due.length) return

    for (const [id, { run }] of due) if (timers.delete(id)) run()
  }

  throw new Error(`the page does not come to rest at ${hash}`)
}

/** @param {number} ms */
export async function elapse(ms) {
  elapsed += ms
  await settle()
}

/** @type {<T>(work: Promise<T>) => Promise<T>} */
async function finish(work) {
  let isDone = false
  const result = work.finally(() => { isDone = true })
  result.catch(() => {}) // The caller gets the error.

  while (!isDone) await settle()
  await settle()

  return result
}

/**
 * load returns a module of the page. It cannot be imported at the top of a file, because it needs the globals above.
 * @type {(file: string) => Promise<any>}
 */
export const load = file => finish(import(`../page/${file}`))

/** @param {string} address */
export async function go(address) {
  navigate(address)
  await settle()
}

export const address = () => hash

/** refresh is a round of the page's polling. */
export async function refresh() {
  await finish((await load('store.js')).refresh())
}

/**
 * connect shows the overview of a cluster, to the user whom that says is logged in. The page keeps no former answers.
 * @type {(answering: Cluster, time: string) => Promise<void>}
 */
export async function connect(answering, time) {
  cluster = answering
  mock.timers.reset()
  mock.timers.enable({ apis: ['Date'], now: Date.parse(time) })

  await load('main.js')
  await finish((await load('view_loader.js')).loadAll())

  const store = await load('store.js')
  const who = await cluster({ method: 'GET', path: '/v1/login' })

  store.leave()
  store.known.answers.clear()
  Object.assign(store.known, { who: who.body, leaderless: 0 })
  timers.clear()

  await go('#/')
  await refresh()
}

/**
 * intercept runs some steps during which each change is refused, and returns these changes.
 * @type {(steps: () => unknown, refusal?: object) => Promise<Request[]>}
 */
export async function intercept(steps, refusal = { message: 'only recorded' }) {
  const answering = cluster
  /** @type {Request[]} */
  const changes = []

  cluster = request => {
    if (request.method === 'GET') return answering(request)

    changes.push(request)
    return { status: 400, body: { error: refusal } }
  }

  try {
    await steps()
    await settle()
  } finally {
    cluster = answering
  }

  return changes
}
