// @ts-check
// As much of the DOM as the page uses. It has no layout and no style; systemtest/web tests those in a real browser.
import { matcherOf } from './selectors.mjs'

export class Node {
  static ELEMENT_NODE = 1

  /** @type {Element | null} */
  parentNode = null
  /** @type {Node[]} */
  childNodes = []

  get firstChild() { return this.childNodes[0] ?? null }
  get nextSibling() { return this.#sibling(1) }
  get previousSibling() { return this.#sibling(-1) }

  /** @returns {boolean} */
  get isConnected() { return Object.is(this, root) || !!this.parentNode?.isConnected }

  /** @returns {string} */
  get textContent() { return this.childNodes.map(child => child.textContent).join('') }

  /** @type {(step: number) => Node | null} */
  #sibling(step) {
    const all = this.parentNode?.childNodes ?? []
    return all[all.indexOf(this) + step] ?? null
  }

  remove() {
    this.parentNode?.childNodes.splice(this.parentNode.childNodes.indexOf(this), 1)
    this.parentNode = null
  }
}

export class Text extends Node {
  nodeType = 3
  nodeName = '#text'

  /** @param {unknown} text */
  constructor(text) {
    super()
    this.data = String(text)
  }

  get textContent() { return this.data }
}

export class Element extends Node {
  nodeType = Node.ELEMENT_NODE
  style = { cssText: '' }
  /** @type {File[]} */
  files = []

  /** @type {Map<string, string>} */
  #attributes = new Map()
  /** @type {[string, (event: any) => void][]} */
  #listeners = []
  /** @type {string | undefined} */
  #typed

  /** @param {string} name */
  constructor(name) {
    super()
    this.localName = name
    this.nodeName = name.toUpperCase()
  }

  get attributes() { return [...this.#attributes].map(([name, value]) => ({ name, value })) }
  getAttribute(/** @type {string} */ name) { return this.#attributes.get(name) ?? null }
  hasAttribute(/** @type {string} */ name) { return this.#attributes.has(name) }
  setAttribute(/** @type {string} */ name, /** @type {unknown} */ value) { this.#attributes.set(name, String(value)) }
  removeAttribute(/** @type {string} */ name) { this.#attributes.delete(name) }

  /** @type {(name: string, isOn: boolean) => void} */
  toggleAttribute(name, isOn) {
    if (isOn) this.setAttribute(name, '')
    else this.removeAttribute(name)
  }

  get id() { return this.getAttribute('id') ?? '' }
  get name() { return this.getAttribute('name') ?? '' }
  get href() { return this.getAttribute('href') ?? '' }
  get type() { return this.getAttribute('type') ?? '' }
  get className() { return this.getAttribute('class') ?? '' }
  set className(names) { this.setAttribute('class', names) }
  get classList() { return { add: (/** @type {string} */ name) => { this.className += ` ${name}` } } }
  get hidden() { return this.hasAttribute('hidden') }
  set hidden(is) { this.toggleAttribute('hidden', is) }

  get dataset() {
    const data = (/** @type {string} */ name) => this.#attributes.get(`data-${name}`)
    return { key: data('key'), keep: data('keep'), is: data('is') }
  }

  // The tree

  get textContent() { return super.textContent }
  set textContent(text) { this.replaceChildren(text) }
  get children() { return this.childNodes.filter(child => child instanceof Element) }

  /** @returns {Element | undefined} */
  get previousElementSibling() { return this.parentNode?.children[this.parentNode.children.indexOf(this) - 1] }

  /** @type {(child: Node | string, next: Node | null) => Node} */
  insertBefore(child, next) {
    const node = child instanceof Node ? child : new Text(child)

    node.remove()
    node.parentNode = this
    this.childNodes.splice(next ? this.childNodes.indexOf(next) : this.childNodes.length, 0, node)

    return node
  }

  appendChild(/** @type {Node} */ child) { return this.insertBefore(child, null) }
  prepend(/** @type {Node} */ child) { this.insertBefore(child, this.firstChild) }
  after(/** @type {Node} */ next) { this.parentNode?.insertBefore(next, this.nextSibling) }

  /** @param {...(Node | string)} children */
  append(...children) {
    for (const child of children) this.insertBefore(child, null)
  }

  /** @param {...(Node | string)} children */
  replaceChildren(...children) {
    for (const child of [...this.childNodes]) child.remove()
    this.append(...children)
  }

  /** @type {(where: 'afterend', next: Element) => Element} */
  insertAdjacentElement(_, next) {
    this.after(next)
    return next
  }

  /** @type {(other: Node | null) => boolean} */
  contains(other) { return !!other && (other === this || this.contains(other.parentNode)) }

  matches(/** @type {string} */ selector) { return matcherOf(selector)(this) }
  querySelector(/** @type {string} */ selector) { return this.querySelectorAll(selector)[0] ?? null }

  /** @type {(selector: string) => Element | null} */
  closest(selector) { return this.matches(selector) ? this : this.parentNode?.closest(selector) ?? null }

  /** @type {(selector: string) => Element[]} */
  querySelectorAll(selector) { return this.#collect(matcherOf(selector), []) }

  /** @type {(matches: (e: Element) => boolean, found: Element[]) => Element[]} */
  #collect(matches, found) {
    for (const child of this.children) {
      if (matches(child)) found.push(child)
      child.#collect(matches, found)
    }

    return found
  }

  // Forms

  get elements() { return this.querySelectorAll('input, select, textarea') }
  get options() { return this.querySelectorAll('option') }
  get checked() { return this.hasAttribute('checked') }
  set selectedIndex(/** @type {number} */ index) { this.value = this.options[index]?.value ?? '' }

  set checked(is) {
    const others = is && this.type === 'radio' ? this.closest('fieldset')?.elements : []
    for (const other of others ?? []) other.checked = false

    this.toggleAttribute('checked', is)
  }

  /** @returns {string} */
  get value() {
    if (this.localName !== 'select') return this.#typed ?? this.getAttribute('value') ?? this.textContent

    const { options } = this
    const chosen = options.find(o => o.value === this.#typed) ?? options.find(o => o.hasAttribute('selected'))
    return (chosen ?? options[0])?.value ?? ''
  }

  set value(text) { this.#typed = text }

  // Events and dialogs

  /** @type {(type: string, listener: (event: any) => void) => void} */
  addEventListener(type, listener) { this.#listeners.push([type, listener]) }

  /** @type {(event: {type: string, bubbles?: boolean}, target?: Element) => void} */
  dispatchEvent({ type, bubbles }, target = this) {
    const event = { type, target, currentTarget: this, preventDefault() {} }
    const handler = /** @type {any} */ (this)[`on${type}`]

    handler?.(event)
    for (const [own, listener] of this.#listeners) if (own === type) listener(event)
    if (bubbles) this.parentNode?.dispatchEvent({ type, bubbles }, target)
  }

  click() { this.dispatchEvent({ type: 'click', bubbles: true }) }
  get open() { return this.hasAttribute('open') }
  showModal() { this.toggleAttribute('open', true) }

  close() {
    this.toggleAttribute('open', false)
    setTimeout(() => this.dispatchEvent({ type: 'close' }))
  }

  focus() {}
  scrollIntoView() {}
  showPopover() {}
  togglePopover() {}
  getBoundingClientRect() { return { top: 0, bottom: 0, left: 0, right: 0 } }
}

export const root = new Element('html')
