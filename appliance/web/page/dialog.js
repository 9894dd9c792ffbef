// @ts-check
// Buttons that open a form in a dialog. For a plain question, form.js has sure and asks.
import { h } from './dom.js'
import { box, reopen } from './form.js'
import { press } from './parts.js'

/** @type {{title: string, dialog: HTMLDialogElement} | undefined} */
let shown

/**
 * dialogButton opens a dialog with what `make` returns. While that is open, the choices of its form follow the cluster.
 * @param {string} title  tells the dialog from the others of the view
 * @param {() => any} make
 * @param {object} [options]
 * @param {string} [options.text]  of the button, if it is not the title
 * @param {string} [options.call]  as in press
 * @param {boolean} [options.showsResult]  the dialog stays after the change, without its form
 */
export function dialogButton(title, make, { text = title, call, showsResult = false } = {}) {
  if (shown?.title === title && shown.dialog.open) updateChoices(shown.dialog, make)

  return press(`${text}…`, () => openDialog(title, make(), showsResult), false, call)
}

/** @type {(dialog: any, make: () => any) => void} */
function updateChoices(dialog, make) {
  const newer = dialog.querySelector('form :is(select, fieldset)') && h('div', {}, make()).querySelector('form')
  if (newer) dialog.querySelector('form').follow(newer)
}

/** @type {(title: string, content: any, showsResult: boolean) => void} */
function openDialog(title, content, showsResult) {
  const dialog = box(title, content)
  shown = { title, dialog }

  const closeButton = (/** @type {string} */ text) => h('button', { type: 'button', onclick: () => dialog.close() }, text)
  const offerToClose = () => dialog.appendChild(h('div', { class: 'end' }, closeButton('Close'))).firstChild.focus()
  const form = dialog.querySelector('form')
  if (!form) return offerToClose()

  // A change that was sent cannot be cancelled.
  const submit = form.querySelector('[type=submit]')
  const cancel = submit.insertAdjacentElement('afterend', closeButton('Cancel'))
  new MutationObserver(() => { cancel.disabled = submit.disabled }).observe(submit, { attributeFilter: ['disabled'] })

  form.addEventListener('done', () => {
    if (!showsResult) return dialog.close()

    form.remove()
    reopen(dialog)
    offerToClose()
  })
}
