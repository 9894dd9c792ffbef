// @ts-check
// Loads later.js, which has all that the first view does not need.
import { h } from './dom.js'
import { redraw } from './store.js'
import { incomplete } from './begin.js'

/**
 * loaded is that module, or false if it could not be loaded.
 * @type {any}
 */
export let loaded

/** load loads it once. The template "later" in the HTML names its files, so that they are all requested at once. */
export async function load() {
  const files = document.getElementById('later')
  if (!(files instanceof HTMLTemplateElement)) return
  files.replaceWith(files.content)
  loaded = await import('./later.js').catch(e => {
    console.error(e)
    return false
  })
  redraw()
}

/**
 * later returns a function of later.js that shows something. Until that is loaded, it shows that it waits.
 * @param {string} name
 */
export const later = name => (/** @type {any[]} */ ...given) => {
  load()
  return loaded ? loaded[name](...given) : h('p', {}, loaded === false ? incomplete() : 'Loading …')
}
