// @ts-check
// A tour of the page: it follows the links, opens the dialogs, and submits the forms. The recorder makes the same tour as
// the tests, so a recording has all that they ask for.
import { address, go, main, body, settle } from './browser.mjs'
import { closeDialogs, commandOf, controls, dialog, field, submit } from './user.mjs'

/** @import { Element } from './dom.mjs' */
/** @import { Request } from './browser.mjs' */

/**
 * @typedef {object} Tour
 * @property {{address: string, text: string, actions: string[], tabs: string[]}[]} views
 * @property {{place: string, text: string}[]} dialogs
 * @property {{place: string, command: string, changes: Request[], form: any}[]} forms
 */

/** @type {Record<string, string>} has what is typed into the fields, by their names. */
const validTexts = {
  name: 'fresh', as: 'fresh', size: '2G', note: "it's a note", text: 'a text', initiators: 'iqn.2026-11.test:other',
  iqns: 'iqn.2026-11.test:other', addresses: '192.0.2.7', clients: '192.0.2.0/24', chap_user: 'anna',
  chap_secret: 'correct horse battery', password: 'correct horse battery', path: '/srv/new', by: '/srv/new',
  class: 'ssd', room: 'attic', limit: '50', times: '3', volumes: 'vm1', group: 'esx', member: 'esx2',
  owner: '1000:1000', mode: '770', quota: '1G', lock_days: '7', keep_last: '5', value: '20s',
}

/**
 * kindOf is the same for addresses that differ only in the values of their choices.
 * @param {string} href
 */
const kindOf = href => href.replace(/\b((?:tab|kind)=[^&]*)|=[^&]*/g, '$1')

/**
 * fillIn uses every field of a form, or only those that are needed.
 * @type {(form: any, isFull: boolean) => void}
 */
function fillIn(form, isFull) {
  for (const { name, type, label, check, optional } of form.fields) {
    const input = field(form, name)
    if (!input || input.closest('[hidden]')) continue

    const boxes = input.querySelectorAll('input')
    if (type === 'check') input.checked ||= isFull || !!check
    else if (type === 'select') input.value = isFull ? input.options.at(-1)?.value ?? '' : input.value
    else if (boxes.length) boxes[boxes.length - 1].checked ||= isFull || !boxes.some(box => box.checked)
    else if (name === 'confirm') input.value = label.replace(/^Type | to confirm$/g, '')
    else if (isFull || (!optional && !input.value)) input.value = validTexts[name] ?? input.value

    input.dispatchEvent({ type: 'input', bubbles: true })
  }
}

/** @type {(within: Element, place: string, tour: Tour, met: Set<string>) => Promise<void>} */
async function submitForms(within, place, tour, met) {
  for (const form of within.querySelectorAll('form').filter(e => 'fields' in e && !met.has(`form ${e.dataset.keep}`))) {
    met.add(`form ${form.dataset.keep}`)

    for (const isFull of [false, true]) {
      fillIn(form, isFull)
      await settle()

      const changes = await submit(form)
      if (!changes.length) changes.push(...await submit(form)) // Some forms ask again.

      tour.forms.push({ place: `${place}, form ${form.dataset.keep}`, command: commandOf(form), changes, form })
    }
  }
}

/**
 * openDialogs leaves out a dialog that it has opened for the same kind of subject.
 * @type {(all: Element[], tour: Tour, met: Set<string>) => Promise<void>}
 */
async function openDialogs(all, tour, met) {
  const view = kindOf(address()).replace(/^(#\/\w+\/)[^?]*/, '$1')

  for (const control of all.filter(e => e.getAttribute('aria-haspopup') === 'dialog')) {
    const key = `${view} ${control.textContent} ${control.parentNode?.getAttribute('aria-label') ?? ''}`
    if (met.has(key)) continue

    met.add(key)
    control.click()
    await settle()

    const place = `${address()}, ${control.textContent}`
    tour.dialogs.push({ place, text: dialog()?.textContent ?? '' })
    if (dialog()) await submitForms(dialog(), place, tour, met)

    await closeDialogs()
  }
}

/**
 * makeTour begins at the overview. It follows only the links that match a pattern.
 * @type {(followed?: RegExp) => Promise<Tour>}
 */
export async function makeTour(followed = /^#\//) {
  /** @type {Tour} */
  const tour = { views: [], dialogs: [], forms: [] }
  const met = new Set()
  const addresses = new Map([['#/', '#/']])

  for (const href of addresses.values()) {
    await go(href)

    const all = controls()
    const actions = all.filter(e => e.getAttribute('aria-haspopup') === 'dialog' || e.matches('.button[href^="#/repairs/"]'))
    tour.views.push({ address: href, text: main.textContent, actions: actions.map(e => e.textContent),
      tabs: main.querySelectorAll('.tabs a').map(e => e.firstChild.textContent) })

    for (const link of [...body.querySelectorAll('#top nav a'), ...all].map(e => e.getAttribute('href') ?? '')) {
      if (followed.test(link) && !addresses.has(kindOf(link))) addresses.set(kindOf(link), link)
    }

    await submitForms(main, href, tour, met)
    await openDialogs(all, tour, met)
  }

  return tour
}
