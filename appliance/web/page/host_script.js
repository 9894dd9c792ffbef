// @ts-check
// The dialog with the script that sets a host up for a LUN or a share. The leader writes the scripts, for the command
// line as well.
import { h } from './dom.js'
import { get, path } from './api.js'
import { shell } from './format.js'
import { notice } from './form.js'
import { copyButton, line, loading, press, sentence, trouble } from './parts.js'
import { manualLink } from './manual_links.js'

/** @typedef {import('../api_types.js').HostScript} Script */

/** @typedef {{volume: string, hosts?: string[], snapshot?: string}} Subject  `hosts` are those that may use it */

/** lastKind is the kind of host that the user chose last. Most sites have only one. */
let lastKind = ''

/**
 * setUpButton opens the dialog. Every user may, because the scripts contain no secrets.
 * @param {Subject} subject
 */
export const setUpButton = subject =>
  press('Set up a host…', () => notice(`Set up a host for ${subject.volume}`, scriptChooser(subject)), false, 'GET /v1/status')

/**
 * scriptChooser lets the user choose a kind of host, and shows its script. It loads the scripts by itself.
 * @param {Subject} subject
 */
export function scriptChooser({ volume, hosts = [], snapshot }) {
  const kind = /** @type {HTMLSelectElement} */ (h('select', { id: 'script-kind', oninput: showScript }))
  const host = /** @type {HTMLSelectElement} */ (h('select', { id: 'script-host', oninput: load },
    hosts.map(name => h('option', { value: name }, name || 'All initiators'))))
  const place = h('div', { 'aria-live': 'polite' })
  /** @type {Script[]} */
  let scripts = []
  const query = () => Object.entries({ host: host.value, snapshot: snapshot ?? '' }).filter(([, value]) => value)

  function showScript() {
    const script = scripts.find(s => s.for === kind.value)
    if (!script) return
    lastKind = script.for
    const flags = query().map(([name, value]) => ` --${name} ${shell(value)}`).join('')
    place.replaceChildren(scriptView(script, `pmsapp host script ${shell(volume)} --for ${script.for}${flags}`))
  }

  async function load() {
    const asked = host.value
    scripts = []
    place.replaceChildren(loading())
    try {
      const answer = await get(`${path('volumes', volume, 'host-scripts')}?${new URLSearchParams(query())}`)
      if (asked !== host.value) return // the user has chosen another host meanwhile
      scripts = answer
    } catch (e) {
      if (asked === host.value) place.replaceChildren(trouble(e))
      return
    }
    kind.replaceChildren(...scripts.map(s => h('option', { value: s.for, selected: s.for === lastKind }, s.title)))
    showScript()
  }

  load()
  return h('div', { class: 'host-script' },
    hosts.length > 1 && h('div', { class: 'field' }, h('label', { for: host.id }, 'Host'), host),
    h('div', { class: 'field' }, h('label', { for: kind.id }, 'Kind of host'), kind), place)
}

/**
 * @param {Script} script
 * @param {string} command  prints the same on the command line
 */
function scriptView(script, command) {
  const manual = manualLink(script.manual, `${script.title} in the manual`, {})
  if (script.unusable) return h('div', {}, h('p', { class: 'note bad' }, sentence(script.unusable)), h('p', {}, manual))
  const text = `${script.lines.join('\n')}\n`
  const code = h('code', {}, text)
  return h('div', {}, script.warnings.map(w => h('p', { class: 'note busy' }, sentence(w))), h('p', {}, script.usage),
    !script.file ? script.lines.map(line) : [
      h('p', { class: 'script-actions' },
        h('a', { href: `data:text/plain;charset=utf-8,${encodeURIComponent(text)}`, download: script.file }, `Download ${script.file}`),
        copyButton(text, 'Copy the script', () => code)),
      h('pre', { tabindex: 0, role: 'region', 'aria-label': 'The script' }, code)],
    h('p', { class: 'hint' }, manual, '. On the command line: ', h('code', {}, command)))
}
