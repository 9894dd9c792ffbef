// @ts-check
// What the uploads of disk images and of files share: reading the file, and the dialog with the progress.
import { h } from './dom.js'
import { Refused } from './api.js'
import { showUntilRemoved } from './form.js'
import { known } from './store.js'
import { bytes } from './format.js'

/** pieceSize is how many bytes of a file one call carries. */
export const pieceSize = 2 << 20

/**
 * A Progress shows how far an upload is. It throws if the user has cancelled.
 * @typedef {(done: number, doing?: string) => void} Progress
 */

/**
 * refusal is an error that the page has found itself. It is shown like that of a node.
 * @param {string} message
 * @param {string} hint
 */
export const refusal = (message, hint) => new Refused(400, /** @type {any} */ ({ code: 'invalid', message, hint }))

/**
 * readPiece reads the piece of a file that begins at an offset.
 * @param {Blob} file
 * @param {number} offset
 */
export async function readPiece(file, offset, end = file.size) {
  try {
    return new Uint8Array(await file.slice(offset, Math.min(offset + pieceSize, end)).arrayBuffer())
  } catch {
    throw refusal('The file cannot be read, or has changed since you chose it.', 'Make sure that nothing writes to it, and choose it again.')
  }
}

/**
 * withProgress runs an upload while a dialog shows its progress. The browser asks before it leaves the page.
 * @template T
 * @param {File} file
 * @param {(progress: Progress) => Promise<T>} run
 */
export async function withProgress(file, run) {
  const meter = h('progress', { max: 1, value: 0, 'aria-label': 'Upload' })
  const text = h('span', {}, 'Starting …')
  let isCancelled = false
  const cancel = () => {
    isCancelled = true
    text.textContent = 'Cancelling …'
  }
  const dialog = h('dialog', { 'aria-labelledby': 'upload-title' },
    h('h2', { id: 'upload-title' }, 'Uploading ', h('bdi', {}, file.name)),
    h('p', {}, h('span', { class: 'bar' }, meter, text)),
    h('p', {}, 'Keep this page open until the upload is complete.'),
    h('div', { class: 'end' }, h('button', { type: 'button', onclick: cancel }, 'Cancel')))
  const askBeforeLeaving = (/** @type {Event} */ e) => known.who && e.preventDefault() // The next user is not asked.

  /** @type {Progress} */
  const progress = (done, doing = 'Sent') => {
    if (isCancelled) throw new Refused(400, /** @type {any} */ ({ code: 'cancelled', message: 'The upload was cancelled.' }))
    meter.value = done / Math.max(file.size, 1)
    text.textContent = `${doing} ${bytes(Math.min(done, file.size))} of ${bytes(file.size)}`
  }

  showUntilRemoved(dialog)
  addEventListener('beforeunload', askBeforeLeaving)
  try {
    return await run(progress)
  } finally {
    removeEventListener('beforeunload', askBeforeLeaving)
    dialog.remove()
  }
}
