// @ts-check
// The question that the page asks when the leader has refused a change for its harms.
import { h } from './dom.js'

/** @typedef {{kind: string, text: string, initiators?: string[]}} Harm */

/**
 * confirmHarms shows the harms of a change, and tells whether the user accepts them. The focus is on Cancel, so that
 * Enter alone changes nothing.
 * @type {(harms: Harm[]) => Promise<boolean>}
 */
export const confirmHarms = harms => new Promise(resolve => {
  const title = 'This change does harm'
  const dialog = h('dialog', { 'aria-label': title, class: 'harms' },
    h('h2', {}, title),
    harms.map(harm => h('p', { class: 'error' }, `Warning: ${harm.text}.`)),
    harms.some(harm => harm.initiators) && h('p', {}, 'To prevent that, give it addresses or a CHAP user.'),
    h('p', {}, 'Nothing was changed yet.'),
    h('div', { class: 'end' },
      h('button', { type: 'button', class: 'danger', onclick: () => dialog.close('accepted') }, 'Go on all the same'),
      h('button', { type: 'button', autofocus: true, onclick: () => dialog.close() }, 'Cancel')))

  dialog.onclose = () => {
    dialog.remove()
    resolve(dialog.returnValue === 'accepted')
  }

  document.body.append(dialog)
  dialog.showModal()
})
