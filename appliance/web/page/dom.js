// Whenever something has changed, a view is made anew as a whole, and the page takes over only what differs. So a view
// is a plain function of what is known, and what a user types, opens or chooses stays.

/**
 * h makes an element. Props that begin with "on" are handlers, and all others are attributes; true makes an attribute
 * without a value. Children are nodes, texts, or lists of these. A text is never read as HTML.
 */
export function h(tag, props, ...children) {
  return fill(document.createElement(tag), props, children)
}

/**
 * fill gives a new element its props and its children.
 * @template {Element} E
 * @param {E} e
 */
function fill(e, props, children) {
  for (const [key, value] of Object.entries(props ?? {})) {
    if (value === undefined || value === null || value === false) continue
    if (key.startsWith('on')) e[key] = value
    else if (key === 'style') e.style.cssText = value // the page's policy forbids setting it as an attribute
    else e.setAttribute(key, value === true && !key.startsWith('aria-') ? '' : attributeText(key, value))
  }
  add(e, children)
  return e
}

/** controls are the characters that a browser would obey instead of showing them, such as right-to-left marks. */
export const controls = /(?![\t\n\r])[\p{Bidi_Control}\p{Cc}\p{Zl}\p{Zp}]/gu

/** visible writes these characters as escapes, as the command line does. Strangers choose many of our texts. */
export const visible = (/** @type {unknown} */ text) =>
  String(text).replace(controls, c => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`)

/** attributeText leaves the attributes that are not for people as they are: the value of a field, or a link. */
const attributeText = (/** @type {string} */ key, /** @type {unknown} */ value) =>
  ['title', 'aria-label', 'placeholder', 'label', 'data-head'].includes(key) ? visible(value) : String(value)

/** drawn does the same as h, for an element of a drawing (SVG). */
export function drawn(tag, props, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), props, children)
}

/** add appends children to an element, and leaves out empty ones. */
function add(e, children) {
  for (const c of children.flat(Infinity)) {
    if (c === undefined || c === null || c === false || c === '') continue
    e.append(c instanceof Node ? c : e.nodeName === 'TEXTAREA' ? String(c) : visible(c))
  }
}

const handlers = ['onclick', 'onsubmit', 'oninput', 'onchange', 'ontoggle', 'onclose', 'onkeydown', 'onpointerdown', 'onpointermove',
  'onpointerleave', 'onfocus', 'onblur']

/**
 * show gives `place` the same children as `wanted`. It keeps an element, and only updates it, if the new one has the
 * same `data-key`, or is of the same kind at the same place. If both have the same `data-keep`, the element stays as it
 * is, with everything in it: for instance a form that a user is filling in. If it has a method `follow`, that gets the
 * new element, and takes over what it wants.
 */
export function show(place, wanted) {
  const keyed = new Map(), keys = new Set([...wanted.children].map(c => c.dataset.key))
  for (const c of place.children) if (c.dataset.key) keyed.set(c.dataset.key, c)
  let at = place.firstChild
  for (const want of [...wanted.childNodes]) {
    const key = want.dataset?.key
    // Unwanted elements go first: otherwise the next element would be moved, and lose the focus.
    while (at?.dataset?.key && !keys.has(at.dataset.key)) at = drop(at)
    let have = key ? keyed.get(key) : at
    keyed.delete(key) // if two elements have the same key, both are shown
    if (key && have && have !== at) place.insertBefore(have, at)
    else if (!key && have?.dataset?.key) have = null // this element belongs to a key that may follow
    if (have && have.nodeType === want.nodeType && have.nodeName === want.nodeName) {
      update(have, want)
      at = have.nextSibling
    } else {
      place.insertBefore(want, at)
    }
  }
  while (at) at = drop(at)
}

/** drop removes an element, and returns the one after it. */
function drop(e) {
  const next = e.nextSibling
  e.remove()
  return next
}

/** update changes the element `have` so that it is the same as `want`. */
function update(have, want) {
  if (have.nodeType !== Node.ELEMENT_NODE) {
    if (have.data !== want.data) have.data = want.data
    return
  }
  if (have.dataset.keep !== undefined && have.dataset.keep === want.dataset.keep) return have.follow?.(want)
  // Whether one of these is open is the choice of the user, and stays.
  const own = have.nodeName === 'DETAILS' || have.nodeName === 'DIALOG' ? 'open' : null
  for (const a of [...have.attributes]) if (a.name !== own && !want.hasAttribute(a.name)) have.removeAttribute(a.name)
  for (const a of want.attributes) {
    if (a.name === 'style') have.style.cssText = a.value
    else if (a.name !== own && have.getAttribute(a.name) !== a.value) have.setAttribute(a.name, a.value)
  }
  for (const name of handlers) if (have[name] !== want[name]) have[name] = want[name]
  show(have, want)
}
