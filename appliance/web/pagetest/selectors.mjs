// @ts-check
// The CSS selectors that the page and its tests use. Any other selector is an error.

/** @import { Element } from './dom.mjs' */
/** @typedef {(e: Element) => boolean} Matcher */

/**
 * split cuts a selector at a character that is outside of all brackets.
 * @type {(selector: string, separator: string) => string[]}
 */
function split(selector, separator) {
  const parts = ['']
  let depth = 0

  for (const c of selector) {
    depth += Number('(['.includes(c)) - Number(')]'.includes(c))
    if (c === separator && depth === 0) parts.push('')
    else parts[parts.length - 1] += c
  }

  return parts.map(part => part.trim()).filter(Boolean)
}

/** @type {[RegExp, (...groups: string[]) => Matcher][]} */
const simpleSelectors = [
  [/^([a-z]\w*)/, name => e => e.localName === name],
  [/^#([\w-]+)/, id => e => e.id === id],
  [/^\.([\w-]+)/, name => e => e.className.split(' ').includes(name)],
  [/^\[([\w-]+)\]/, name => e => e.hasAttribute(name)],
  [/^\[([\w-]+)\^="(.*?)"\]/, (name, start) => e => !!e.getAttribute(name)?.startsWith(start)],
  [/^\[([\w-]+)="?(.*?)"?\]/, (name, value) => e => e.getAttribute(name) === value],
  [/^:checked/, () => e => e.checked],
  [/^:is\((.*?)\)/, list => matcherOf(list)],
  [/^:not\((.*?)\)/, list => e => !matcherOf(list)(e)],
]

/** @type {(compound: string) => Matcher} */
function compoundMatcher(compound) {
  if (!compound) return () => true

  for (const [pattern, make] of simpleSelectors) {
    const [whole, ...groups] = pattern.exec(compound) ?? []
    if (!whole) continue

    const first = make(...groups)
    const rest = compoundMatcher(compound.slice(whole.length))
    return e => first(e) && rest(e)
  }

  throw new Error(`selectors.mjs does not know the selector ${compound}`)
}

/** @type {(parts: string[]) => Matcher} */
function complexMatcher(parts) {
  const last = compoundMatcher(parts[parts.length - 1])
  if (parts.length === 1) return last

  const combinator = parts[parts.length - 2]
  const before = complexMatcher(parts.slice(0, '>+'.includes(combinator) ? -2 : -1))

  /** @type {Matcher} */
  const hasAncestor = e => !!e.parentNode && (before(e.parentNode) || hasAncestor(e.parentNode))

  if (combinator === '>') return e => last(e) && !!e.parentNode && before(e.parentNode)
  if (combinator === '+') return e => last(e) && !!e.previousElementSibling && before(e.previousElementSibling)

  return e => last(e) && hasAncestor(e)
}

/** @type {Map<string, Matcher>} */
const compiled = new Map()

/** @type {(selector: string) => Matcher} */
export function matcherOf(selector) {
  let matcher = compiled.get(selector)

  if (!matcher) {
    const alternatives = split(selector, ',').map(one => complexMatcher(split(one, ' ')))
    matcher = e => alternatives.some(matches => matches(e))
    compiled.set(selector, matcher)
  }

  return matcher
}
