// @ts-check
// The guide that shows the recovery sheet for the backups of the catalog, and has its key typed back.
import { h } from './dom.js'
import { redraw } from './store.js'
import { smallButton } from './parts.js'
import { form } from './form.js'
import { saveChoicesWhenDone } from './guide_links.js'
import { secretField } from './repository_forms.js'
import { printableSheet } from './encryption_sheet.js'

/** @import { Guide, Values } from './guide.js' */
/** @import { Sheet } from './encryption_sheet.js' */

/**
 * shown is a secret, so it is never put in the URL, and is dropped when the user leaves the guide.
 * @type {{sheet?: Sheet, isKept?: boolean}}
 */
let shown = {}
addEventListener('hashchange', () => { shown = {} })

/** @param {typeof shown} next */
function show(next) {
  shown = next
  redraw()
}

function sheetStepBody() {
  const { sheet } = shown
  if (sheet) return h('div', {}, printableSheet(sheet, () => show({ sheet, isKept: true }), 'catalog'))

  return form({
    key: 'catalog-sheet', button: 'Show the sheet',
    fields: [{ name: 'new_key', type: 'check', optional: true, label: 'Change the key', hint: 'Earlier backups still need the former sheet.' }],
    send: (/** @type {Values} */ f) => ({ path: '/v1/catalog/sheet', body: { new_key: f.new_key || undefined } }),
    cli: (/** @type {Values} */ f) => `pmsapp catalog sheet${f.new_key ? ' --new' : ''}`,
    done: (/** @type {Sheet} */ answer) => show({ sheet: answer }),
  })
}

const keyStepBody = () => [form({
  key: 'catalog-key', button: 'Confirm the key', fields: [{ name: 'key', label: 'Recovery key', ...secretField }],
  send: (/** @type {Values} */ f) => ({ path: '/v1/catalog/confirm', body: { key: f.key } }),
  cli: () => 'pmsapp catalog confirm',
  done: saveChoicesWhenDone(() => ({ confirmed: '1' })),
}), h('p', {}, smallButton('Show the sheet again', () => show({ sheet: shown.sheet })))]

/** @type {Guide} */
export const catalogSheet = {
  title: 'Recovery sheet for the catalog', icon: 'key', says: 'Its key opens the passwords in the backups of the catalog.',
  plan: (_, { confirmed }) => ({
    steps: [
      { title: 'Print or download the sheet', done: !!confirmed || shown.isKept, says: 'Keep it away from the machines and from the backups.', body: sheetStepBody },
      { title: 'Type the key from the sheet', done: !!confirmed, says: 'That proves that the sheet is legible.', body: keyStepBody }],
    end: 'The sheet is confirmed.',
  }),
}
