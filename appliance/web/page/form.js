// Forms, each of which makes one change, and questions before a change that cannot be undone.
import { h } from './dom.js'
import { Refused, change, id, once } from './api.js'
import { runnable, sizeAsRead, wordsIn } from './format.js'
import { known, refresh } from './store.js'
import { callOf } from './roles.js'
import { asSentences, press, sentence, trouble } from './parts.js'
import { withLinks } from './manual_links.js'
import { withControls } from './guide_links.js'

/**
 * form is a form that makes one change. Its fields, if any, are {name, label, hint, value, type, options, check,
 * optional, when, sentAs}. check(value, values) returns what is wrong with a value, or nothing. A field whose
 * when(values) is false is hidden, and its value is empty. A field of the type "note" is only a text. The options of
 * "radios" may have a hint as their third element. "text-lines" is a text of several lines, such as a certificate. A
 * "size" is a text below which the form shows how it was read. The value of a "file" is a File, and that of "files" a
 * list. If a field has read(text), that makes its value from the typed text: see format.js. If it has
 * propose(values), the lines that this promises are offered by a button while the field is empty.
 *
 * While the form is in a view, its choices follow the cluster: see follow.
 *
 * If a node's error names a field of the request, it is shown at the field with that name, and otherwise below the
 * form. A field that has another name in the request says so by sentAs.
 *
 * - send(values) returns the change as {method, path, body}, or a list of changes that can all be repeated.
 * - run(values) takes the place of send if the form makes its calls itself. It returns the answer.
 * - cli(values) returns the same change as a command. Only a login has none.
 * - more(error, values) returns what to add to an error, or a promise of it.
 * - effects(values) returns texts on what else the change does. If there are any, they are shown, and the change is sent
 *   when the button is pressed again.
 * - done(answer, values) is called after the change. Then the doubts in the answer are shown.
 * - once: the change is sent only once. If there is no answer, it may have been made or not.
 * - left(answer) is for a change that takes several calls. It returns a text as long as another call is needed, and the
 *   form stays open. With `once`, it is also called if there was no answer.
 * - gone() is called if there is nothing to change. It tells whether an earlier call, whose answer was lost, has made
 *   the change.
 * - reread() promises the same form for the present state of what it changes: see editing.
 * - ready is a promise. Nothing can be sent before it is settled, and then it is decided anew which fields are shown.
 */
export function form(f) {
  const { key, button, fields = [], cli, danger } = f
  const inputs = {}, rows = {}
  const said = h('div', { 'aria-live': 'polite' })
  const command = h('code', {})
  const read = () => {
    const values = {}
    for (const x of fields) if (x.type !== 'note') values[x.name] = shows(x, values) ? value(x, inputs[x.name]) : nothing(x)
    return values
  }
  const retell = () => {
    const values = read()
    for (const x of fields) rows[x.name].hidden = !shows(x, values)
    for (const x of fields) if (x.type === 'size') inputs[x.name].asRead.textContent = sizeAsRead(values[x.name])
    for (const x of fields) if (x.propose) offer(x, inputs[x.name], read)
    command.textContent = runnable(cli?.(values))
  }
  for (const x of fields) {
    inputs[x.name] = control(x, `${key}-${x.name}`)
    rows[x.name] = row(x, inputs[x.name], `${key}-${x.name}`)
    noteStart(x, inputs[x.name])
    inputs[x.name].oninput = () => {
      // Radio buttons decide which fields count, so they do not change under a user who has begun to type.
      for (const y of fields) inputs[y.name].touched ||= y === x || y.type === 'radios'
      tell(inputs[x.name], '')
      retell()
    }
  }
  const submit = h('button', { type: 'submit', class: danger ? 'danger' : 'main' }, button)
  const e = h('form', { 'data-keep': key, novalidate: true, autocomplete: 'off' }, Object.values(rows), said,
    h('div', { class: 'end' }, submit, cli && h('details', { class: 'cli' }, h('summary', {}, 'As a command'), command)))
  if (f.ready) {
    submit.disabled = true
    f.ready.finally(() => {
      submit.disabled = false
      retell()
    })
  }
  e.fields = fields
  e.values = read
  e.rereads = !!f.reread
  e.follow = newer => {
    for (const x of fields) follow(x, newer.fields.find(y => y.name === x.name), inputs[x.name])
    retell()
  }
  let agreed = ''
  e.onsubmit = async ev => {
    ev.preventDefault()
    if (submit.disabled) return
    said.replaceChildren()
    let values = read()
    if (!right(fields, inputs, values)) return
    submit.disabled = true
    try {
      const current = f.reread ? await f.reread() : f
      if (f.reread) values = withEdits(current.fields, editsOf(fields, inputs, values))

      const effects = await current.effects?.(values) ?? []
      if (effects.length && agreed !== effects.join()) {
        agreed = effects.join()
        said.replaceChildren(...effects.map(text => h('p', { class: 'error' }, withLinks(text))), h('p', {}, `Nothing was changed yet. Press "${button}" again to continue.`))
        return
      }
      const answer = f.run ? await current.run(values) : await makeAll(f, current.send(values), text => said.replaceChildren(h('p', {}, text)))
      const more = (answer || f.once) && f.left?.(answer)
      if (more) {
        said.replaceChildren(h('p', {}, more))
        return
      }
      said.replaceChildren(h('p', { class: 'done' }, 'Done.'))
      for (const x of fields) noteStart(x, inputs[x.name])
      await refresh()
      e.dispatchEvent(new Event('done'))
      f.done?.(answer, values)
      if (answer?.remark) notice('The volume is created, but note this', answer.remark)
      if (answer?.doubts) notice('The change is saved, but a setting cannot work', answer.doubts.map(d => sentence(d.text)))
    } catch (err) {
      reopen(e.closest('dialog'))
      const more = await f.more?.(err, values) ?? ''
      const field = fields.find(x => (x.sentAs ?? x.name) === err.field && shows(x, values))
      const input = inputs[field?.name]
      if (input?.wrong) {
        // The node's hint for a taken name is about commands and their options.
        const isRetyped = err.reason === 'name-taken' && field.type !== 'file'
        tell(input, asSentences(err.message, isRetyped ? 'Type another name here.' : err.hint, more))
        input.focus()
        said.replaceChildren()
      } else {
        said.replaceChildren(trouble(err), more)
      }
      retell()
      if (err.status === 401) refresh() // this asks the user to log in again, and what was typed stays
    } finally {
      submit.disabled = false
    }
  }
  retell()
  return e
}

/**
 * editing describes a form that changes several values or a list of something that exists. Most calls replace all of
 * them. So the form reads the thing again before it sends, and changes only what its user has edited. If the thing is
 * gone, nothing is sent, because some calls would create it again. Like the change, the reading waits for a leader.
 * @template T
 * @param {(thing: T) => any} describe  returns the description of the form, as form takes it
 * @param {T} shown  the thing as it is when the form opens
 * @param {string} path  of the call that reads it
 * @param {(answer: any) => T | undefined | false} [find]  returns it from the answer, if that has more
 */
export function editing(describe, shown, path, find = answer => answer) {
  async function reread() {
    const present = find(await change('GET', path))
    if (shown && !present) throw changedMeanwhile()

    return describe(present || shown)
  }

  return { ...describe(shown), reread }
}

const changedMeanwhile = () =>
  new Refused(409, { message: 'Somebody else has changed this meanwhile, so nothing was saved.', hint: 'Close the form, and open it again.' })

/** noteStart remembers the value of a field from which its user begins to edit. */
function noteStart(x, input) {
  if (x.type !== 'note') Object.assign(input, { before: value(x, input), isEdited: false, sent: [] })
}

/**
 * editsOf returns what the user has edited, as {before, sent, after} by the names of the fields. An edit that was sent
 * stays one when the user takes it back, because the change may have been made although the form showed an error.
 */
function editsOf(fields, inputs, values) {
  const edits = new Map()
  for (const x of fields.filter(x => x.type !== 'note' && shows(x, values))) {
    const input = inputs[x.name]
    input.isEdited ||= JSON.stringify(values[x.name]) !== JSON.stringify(input.before)
    if (!input.isEdited) continue

    edits.set(x.name, { before: input.before, sent: input.sent, after: values[x.name] })
    input.sent = [...input.sent, values[x.name]]
  }

  return edits
}

/** withEdits returns the values that some fields begin with, changed by the edits. It fails if they do not fit. */
function withEdits(fields, edits) {
  const inputs = fields.filter(x => x.type !== 'note'), values = {}
  for (const x of inputs) {
    // A list of ticks may name something that is too new to have a box.
    const present = x.type === 'ticks' ? x.value ?? [] : value(x, control(x, ''))
    values[x.name] = shows(x, values) ? edited(present, edits.get(x.name)) : nothing(x)
  }

  if (inputs.some(x => shows(x, values) ? faultOf(x, values) : edits.has(x.name))) throw changedMeanwhile()

  return values
}

/** edited applies an edit to a value. A list loses and gets only the entries that the user has removed and added. */
function edited(present, edit) {
  if (!edit) return present
  if (!Array.isArray(present)) return edit.after

  const earlier = [edit.before, ...edit.sent]
  const kept = present.filter(entry => edit.after.includes(entry) || !earlier.some(list => list.includes(entry)))
  const added = edit.after.filter(entry => !earlier.every(list => list.includes(entry)))

  // An empty list often means "anybody", and neither admin has chosen that.
  if (edit.after.length && !kept.length && !added.length) throw changedMeanwhile()

  return [...new Set([...kept, ...added])]
}

/**
 * offer shows the button that fills an empty field with what it proposes.
 * @param {{name: string, propose: (values: object) => Promise<string[]>}} x
 * @param {HTMLTextAreaElement & {offered: HTMLElement}} input
 * @param {() => Record<string, any>} read returns the values of the form
 */
async function offer(x, input, read) {
  const lines = await x.propose(read())
  const text = lines.length && !input.value.trim() ? `Use ${lines.join(', ')}` : ''
  if (text === input.offered.textContent) return

  const fill = () => {
    input.value = lines.join('\n')
    input.dispatchEvent(new Event('input'))
  }
  input.offered.replaceChildren(text && h('button', { type: 'button', onclick: fill }, text))
}

const shows = (x, values) => !x.when || x.when(values)

/**
 * follow gives the field x the choices that it has in a newer form. A new default counts only if the user has not
 * chosen anything. What the user has chosen stays even if it is not offered any more: the node then says why. Only a
 * radio button goes, because it stands for a thing that is gone.
 */
function follow(x, newer, input) {
  if (!x.options || !newer?.options || JSON.stringify([x.options, x.value]) === JSON.stringify([newer.options, newer.value])) return
  const now = input.touched || newer.value === x.value ? value(x, input) : newer.value
  const gone = !input.touched || x.type === 'radios' ? [] : x.options.filter(([v]) => [now].flat().includes(v) && !newer.options.some(([w]) => w === v))
  Object.assign(x, { options: newer.options, value: newer.value })
  const focused = input.contains(document.activeElement) && document.activeElement.value
  input.replaceChildren(...control({ ...x, options: [...x.options, ...gone], value: now }, input.id).childNodes)
  if (focused !== false) [...input.querySelectorAll('input')].find(i => i.value === focused)?.focus()
  if (x.type === 'select') input.selectedIndex = Math.max(0, [...input.options].findIndex(o => o.value === now))
  if (!input.touched) noteStart(x, input)
}

/** makeAll sends the changes of a form in turn, and returns the last answer. */
async function makeAll(f, changes, say) {
  let answer
  for (const one of [changes].flat()) answer = await make(f, one, say)

  return answer
}

/** make sends the change of a form, and returns the answer. */
async function make(f, { method = 'POST', path, body }, say) {
  if (f.once) return once(method, path, body, id()).catch(unanswered)
  const waits = () => say('The cluster is electing a leader. The change is sent again until there is one …')
  try {
    return await change(method, path, body, waits)
  } catch (e) {
    if (e.status !== 404 || !await f.gone?.().catch(() => false)) throw e
  }
}

/** unanswered ignores that there was no answer. An error that a node has returned stays an error. */
const unanswered = e => {
  if (e instanceof Refused) throw e
}

/**
 * right tells whether all values can be sent. If not, it says beside each field what is wrong, and moves the focus to
 * the first of them.
 */
function right(fields, inputs, values) {
  let first = null
  for (const x of fields) {
    if (x.type === 'note' || !shows(x, values)) continue
    const wrong = faultOf(x, values)
    tell(inputs[x.name], wrong)
    if (wrong) first ??= inputs[x.name]
  }
  const target = first?.querySelector('input') ?? first
  target?.focus()
  return !first
}

/** faultOf returns what is wrong with the value of a field, or ''. */
function faultOf(x, values) {
  if (x.optional || values[x.name] !== '') return x.check?.(values[x.name], values) ?? ''

  return x.type === 'radios' ? 'Choose one of these.' : 'This field is required.'
}

/** row shows a field with its label, its hint, and room for what is wrong with it. */
function row(x, input, id) {
  if (x.type === 'note') return h('p', { class: 'hint' }, x.label)
  const hint = x.hint ? h('span', { class: 'hint', id: `${id}-hint` }, x.hint) : ''
  if (x.type === 'ticks' || x.type === 'radios') return h('div', { class: `field ${x.type}` }, input, hint, input.wrong)
  return h('div', { class: `field ${x.type ?? 'text'}` },
    h('label', { for: id }, x.label, x.optional ? h('span', { class: 'optional' }, ' (optional)') : ''), input, input.asRead ?? '', input.offered ?? '', hint, input.wrong)
}

/** control makes the element in which users type or choose the value of a field. */
function control(x, id) {
  if (x.type === 'note') return h('span')
  const wrong = h('span', { class: 'wrong', id: `${id}-wrong` })
  if (x.type === 'ticks') {
    const all = h('fieldset', { id, 'aria-describedby': x.check && `${id}-wrong` }, h('legend', {}, x.label), x.options.map(([value, text], i) => h('div', { class: 'choice' },
      h('input', { type: 'checkbox', id: `${id}-${i}`, value, checked: x.value?.includes(value) }), h('label', { for: `${id}-${i}` }, text))))
    return x.check ? Object.assign(all, { wrong }) : all
  }
  if (x.type === 'radios') {
    const all = h('fieldset', { id, role: 'radiogroup', 'aria-describedby': `${id}-wrong` }, h('legend', {}, x.label), x.options.map(([value, text, hint], i) => h('div', { class: 'choice' },
      h('input', { type: 'radio', name: x.name, id: `${id}-${i}`, value, checked: value === x.value }),
      h('label', { for: `${id}-${i}` }, text, hint && h('span', { class: 'hint' }, hint)))))
    return Object.assign(all, { wrong })
  }
  const props = { id, name: x.name, 'aria-describedby': `${id}-wrong${x.hint ? ` ${id}-hint` : ''}` }
  const input = x.type === 'select' ? h('select', props, x.options.map(([value, text]) => h('option', { value, selected: value === x.value }, text)))
    : x.type === 'check' ? h('input', { ...props, type: 'checkbox', checked: x.value })
      : x.type === 'files' ? h('input', { ...props, type: 'file', multiple: true })
      : x.type === 'lines' || x.type === 'text-lines' ? h('textarea', { ...props, rows: 3, spellcheck: 'false' }, x.value ?? '')
        : h('input', { ...props, type: x.type === 'size' ? 'text' : x.type ?? 'text', value: x.value ?? '', autocomplete: x.autocomplete, spellcheck: 'false', autocapitalize: 'none' })
  input.wrong = wrong
  if (x.propose) input.offered = h('div', { 'aria-live': 'polite' })
  if (x.type === 'size') input.asRead = h('output', { class: 'hint', for: id })
  return input
}

/** value returns what was typed or chosen in such an element. */
function value(x, input) {
  if (x.type === 'check') return input.checked
  if (x.type === 'file') return input.files[0] ?? ''
  if (x.type === 'files') return [...input.files]
  if (x.type === 'ticks') return [...input.querySelectorAll('input')].filter(i => i.checked).map(i => i.value)
  if (x.type === 'radios') return input.querySelector(':checked')?.value ?? ''
  if (x.read) return x.read(input.value)
  if (x.type === 'lines') return wordsIn(input.value)
  return x.type === 'password' ? input.value : input.value.trim()
}

/** nothing is the value of a field that is hidden. */
const nothing = x => x.type === 'check' ? false : x.type === 'lines' || x.type === 'ticks' ? [] : ''

/** tell shows beside a field what is wrong with it. An empty text means that nothing is. */
function tell(input, text) {
  if (!input.wrong) return
  input.wrong.replaceChildren(withControls(text))
  if (text) input.setAttribute('aria-invalid', 'true')
  else input.removeAttribute('aria-invalid')
}

// After Back a dialog would lie above the page of something else. The event comes late, so a dialog stays if it was opened
// at the new address, as is the notice about a new volume.
globalThis.addEventListener?.('hashchange', () => {
  for (const d of document.querySelectorAll('dialog[open]:not([closedby])')) if (d.openedAt !== location.hash) d.close()
})

/** box opens a dialog with a title. */
export function box(title, ...content) {
  const d = h('dialog', { 'aria-label': title }, h('h2', {}, title), content)
  d.openedAt = location.hash
  d.onclose = () => {
    if (!d.open) d.remove() // The event comes late, so reopen may have been faster.
  }
  d.onclick = e => { if (e.target.closest('a[href^="#/"]')) d.close() }
  document.body.append(d)
  d.showModal()
  return d
}

/**
 * showUntilRemoved shows a dialog that Escape does not close. Browsers without closedby let a page refuse only one
 * Escape in a row, so there the dialog comes back.
 */
export function showUntilRemoved(dialog) {
  dialog.setAttribute('closedby', 'none')
  dialog.oncancel = e => e.preventDefault()
  dialog.onclose = () => dialog.isConnected && dialog.showModal()
  document.body.append(dialog)
  dialog.showModal()
}

/** reopen shows a dialog again that was closed while its change was under way, so that the result is not lost. */
export function reopen(dialog) {
  if (!dialog || dialog.open || !known.who) return

  document.body.append(dialog)
  dialog.showModal()
}

const paragraphs = says => [says].flat().map(x => x.nodeName === 'DIV' ? x : h('p', {}, x))

/** notice shows something that users have to read. It returns the dialog, which stays until it is closed. */
export function notice(title, says) {
  const d = box(title, paragraphs(says), h('div', { class: 'end' }, h('button', { type: 'button', class: 'main', onclick: () => d.close() }, 'Close')))
  return d
}

/**
 * sure asks before a change. says is one or more paragraphs on what the change does, and who is affected. f is as in
 * form. In a dangerous question the focus is on Cancel, so that Enter alone changes nothing. It returns the form.
 */
export function sure(title, says, f) {
  const danger = f.danger ?? true
  const asked = form({ ...f, danger, done: (...a) => {
    d.close()
    f.done?.(...a)
  } })
  const cancel = h('button', { type: 'button', autofocus: danger, onclick: () => d.close() }, 'Cancel')
  asked.querySelector('[type=submit]').after(cancel)
  const d = box(title, paragraphs(says), asked)
  return asked
}

/** typed is a field for a word that users have to type before a change that is hard to undo. */
export const typed = (word, when) => ({ name: 'confirm', label: `Type ${word} to confirm`, when, check: x => x === word ? '' : `Type ${word}.` })

/** asks is a button that asks a question before it makes a change, which is {method, path, body}, if the user may make it. */
export const asks = ({ text, key, title, says, change, cli, danger = true, left = /** @type {any} */ (undefined), gone = /** @type {any} */ (undefined), done = /** @type {any} */ (undefined) }) => press(`${text}…`,
  () => sure(title, says, { key, button: text, danger, send: () => change, cli: () => cli, left, gone, done }), false, callOf(change))
