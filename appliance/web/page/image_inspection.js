// @ts-check
// What a disk image is, and what speaks against it. A node decides that, by the same rules as the command. The page only
// sends the few parts of the files that the node asks for.
import { h } from './dom.js'
import { change } from './api.js'
import { base64 } from './format.js'
import { sentence, trouble } from './parts.js'
import { readPiece, refusal } from './upload.js'

/**
 * @typedef {{file: number, offset: number, length: number}} Need
 * @typedef {{fact: string, advice: string}} Objection
 * @typedef {{needs?: Need[], format?: string, logical_block: number, lines: {label: string, text: string}[],
 *   objections?: Objection[], caveats?: string[]}} Inspection
 * @typedef {{file: File | '', neighbours: File[], force: boolean}} Choice
 */

/**
 * inspect asks a node about a file. It repeats the call with more parts until the node has all that it needs.
 * @param {File} file
 * @param {Choice} choice
 * @returns {Promise<Inspection>}
 */
export async function inspect(file, { neighbours, force }) {
  const chosen = [file, ...neighbours.filter(other => other.name !== file.name)]
  const files = chosen.map(({ name, size }) => ({ name, size, parts: /** @type {object[]} */ ([]) }))

  for (;;) {
    /** @type {Inspection} */
    const answer = await change('POST', '/v1/inspections', { files, force, whole_folder: neighbours.length > 0 })
    if (!answer.needs) return answer

    await Promise.all(answer.needs.map(async need => {
      const bytes = await readPiece(chosen[need.file], need.offset, need.offset + need.length)
      files[need.file].parts.push({ offset: need.offset, data: base64(bytes) })
    }))
  }
}

/**
 * refusalOf returns the error that keeps a file from being uploaded, or nothing.
 * @param {Inspection} inspection
 * @param {string} command  it imports the file
 */
export function refusalOf({ format, objections }, command) {
  if (objections) return refusal(objections.map(o => o.fact).join('; '), objections.map(o => o.advice).join('; '))
  if (format !== 'raw') return refusal('This is no raw image.', `A command reads the other formats: ${command}`)
}

/**
 * describe shows an inspection.
 * @param {Inspection} inspection
 * @param {string} command
 */
function describe(inspection, command) {
  const refused = refusalOf(inspection, command)
  const lines = inspection.lines.filter(line => line.label !== 'objection')
  const caveats = inspection.caveats && h('p', { class: 'error' }, sentence(`Keep the original until the guest has run: ${inspection.caveats.join('; ')}`))

  return [h('dl', {}, lines.map(({ label, text }) => [h('dt', {}, label), h('dd', {}, h('bdi', {}, text))])), refused ? trouble(refused) : caveats ?? '']
}

/**
 * withInspection lets a form show the inspection of its file as soon as that is chosen.
 * @param {any} form  it has the fields of a Choice
 * @param {string} key  that of the form
 * @param {(values: any) => string} commandFor
 */
export function withInspection(form, key, commandFor) {
  const shown = h('div', { id: `${key}-inspection`, 'aria-live': 'polite', 'aria-busy': 'false' })
  form.querySelector(`[name=neighbours]`).parentNode.after(shown)

  let round = 0
  form.addEventListener('change', async (/** @type {any} */ event) => {
    if (!['file', 'neighbours', 'force'].includes(event.target.name)) return

    const values = form.values()
    const ownRound = ++round
    shown.setAttribute('aria-busy', 'true')
    shown.replaceChildren()

    const content = !values.file?.size ? [] : await inspect(values.file, values).then(found => describe(found, commandFor(values)), e => [trouble(e)])
    if (ownRound !== round) return // The user has chosen something else meanwhile.

    shown.replaceChildren(...content)
    shown.setAttribute('aria-busy', 'false')
  })

  return form
}
