// @ts-check
// What a user does on the page.
import assert from 'node:assert/strict'
import { body, intercept, main, settle } from './browser.mjs'

/** @import { Element } from './dom.mjs' */
/** @import { Request } from './browser.mjs' */

/** @type {(button: Element) => Element[]} */
function entriesOf(button) {
  button.click()

  const menu = body.querySelector('.menu')
  Reflect.get(menu, 'ontoggle')({ newState: 'closed' })

  return menu.children
}

/**
 * controls returns the buttons and links of a part of the page, with the entries of its menus in place of their buttons.
 * @type {(within?: Element) => Element[]}
 */
export const controls = (within = main) => within.querySelectorAll('button, a')
  .flatMap(e => e.getAttribute('aria-haspopup') === 'menu' ? entriesOf(e) : [e])

/** @type {(within?: Element) => string[]} */
export const offers = within => controls(within).map(e => e.textContent)

/**
 * row returns the row of a table whose first cell begins with a text.
 * @param {string} text
 */
export function row(text) {
  const found = main.querySelectorAll('tbody tr').find(e => e.textContent.startsWith(text))
  assert.ok(found, `expected a row for ${text} in: ${main.textContent}`)

  return found
}

/** @type {(text: string, within?: Element) => Promise<void>} */
export async function press(text, within) {
  const control = controls(within).find(e => e.textContent === text)
  assert.ok(control, `expected the control "${text}", got ${offers(within)}`)

  control.click()
  location.hash = control.getAttribute('href') ?? location.hash
  await settle()
}

export const dialog = () => body.querySelector('dialog[open]')

export async function closeDialogs() {
  for (const e of body.querySelectorAll('dialog[open]')) e.close()
  await settle()
}

/** @type {(form: Element, name: string) => Element} */
export const field = (form, name) => form.querySelector(`[id="${form.dataset.keep}-${name}"]`)

/**
 * fill types texts into the fields of a form, chooses options, or ticks boxes.
 * @type {(form: Element, values: Record<string, string | boolean>) => void}
 */
export function fill(form, values) {
  for (const [name, value] of Object.entries(values)) {
    const input = field(form, name)
    assert.ok(input, `expected the field ${name} in: ${form.textContent}`)

    if (typeof value === 'boolean') input.checked = value
    else if (input.localName === 'fieldset') input.querySelector(`[value="${CSS.escape(value)}"]`).checked = true
    else input.value = value

    input.dispatchEvent({ type: 'input', bubbles: true })
  }
}

/**
 * submit presses the button of a form once, and returns the changes that it has sent. All of them are refused.
 * @type {(form: Element, refusal?: object) => Promise<Request[]>}
 */
export const submit = (form, refusal) => intercept(() => form.dispatchEvent({ type: 'submit' }), refusal)

/** @param {Element} form */
export const commandOf = form => form.querySelector('.cli code')?.textContent ?? ''
