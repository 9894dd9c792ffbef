// How sizes, times and lists are written, and how sizes are read.

import { controls, visible } from './dom.js'

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

/**
 * digits writes a number with separators. It ignores the browser's language, like sizes and the texts around it: a
 * German "1.000" would be misread beside "47.7 KiB".
 */
export const { format: digits } = new Intl.NumberFormat('en-US')

/** bytes writes a number of bytes for people, as in "1.5 TiB". */
export function bytes(n) {
  if (n === undefined || n < 0) return 'unknown'
  let i = 0
  while (n >= 1024 && i < units.length - 1) {
    n /= 1024
    i++
  }
  return `${n >= 100 || i === 0 || Number.isInteger(n) ? Math.round(n) : n.toFixed(1)} ${units[i]}`
}

/**
 * bytesIf writes a number of bytes, or nothing if it is not known. A table leaves out a column in which nothing is
 * known.
 */
export const bytesIf = n => n === undefined ? '' : bytes(n)

/**
 * parseSize returns the bytes of a size such as "100G", "1.5 TiB" or "500 gb", or NaN for any other text. As everywhere
 * in pmsApp, K is 1024.
 */
export function parseSize(s) {
  const m = /^\s*([0-9]+(?:[.,][0-9]+)?)\s*([kmgtp]?)(?:i?b)?\s*$/i.exec(s)
  if (!m || !m[2] || isAmbiguousSize(s)) return NaN
  const n = parseFloat(m[1].replace(',', '.')) * 1024 ** (' kmgtp'.indexOf(m[2].toLowerCase()))
  return Math.ceil(n / 4096) * 4096
}

/**
 * isAmbiguousSize tells whether the separator in a size may stand for thousands, as in "2,000 GB" and "2.000 GB".
 * @type {(s: string) => boolean}
 */
export const isAmbiguousSize = s => /^\s*[1-9]\d{0,2}([.,]\d{3})+(?!\d)/.test(s)

/**
 * sizeAsRead tells a user how a typed size is understood. It is empty for a text that is no size.
 * @type {(s: string) => string}
 */
export const sizeAsRead = s => parseSize(s) > 0 ? `That is ${bytes(parseSize(s))}.` : ''

/** flagSize writes a size for a command line: exactly, and as short as possible. */
export function flagSize(n) {
  for (let i = units.length - 1; i > 0; i--) {
    if (n % 1024 ** i === 0) return `${n / 1024 ** i}${units[i][0]}`
  }
  return String(n)
}

/** span writes a number of seconds for people, as in "3 min". */
export function span(s) {
  if (s < 0) return 'unknown'
  if (s < 1) return `${Math.round(s * 1000)} ms`
  if (s < 120) return `${Math.round(s)} s`
  if (s < 7200) return `${Math.round(s / 60)} min`
  if (s < 48 * 3600) return `${Math.round(s / 3600)} h`
  return `${Math.round(s / 86400)} days`
}

const clock = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' })

/** time writes a point in time in the time zone of the browser. */
export const time = t => clock.format(new Date(t))

/** ago says how long ago something was. */
export const ago = t => {
  const s = (Date.now() - new Date(t)) / 1000
  return s < 5 ? 'just now' : `${span(s)} ago`
}

/** count writes a number with a word, as in "1 node" and "2 nodes". */
export const count = (n, one, many = one + 's') => `${n > 999 ? digits(n) : n} ${n === 1 ? one : many}`

/** and writes a list as in a sentence: "a, b and c". */
export const and = list => list.length < 2 ? list.join('') : `${list.slice(0, -1).join(', ')} and ${list.at(-1)}`

/** shell quotes a word for a command line, if it needs quotes. */
export const shell = s => /^(?!-)[\w@%+=:,./-]+$/.test(s) ? s
  : `'${String(s).replaceAll("'", `'\\''`).replace(controls, c => `'$'${visible(c)}''`)}'`

/**
 * runnable returns commands in which no value is taken for an option. Our commands have their options last, and
 * `shell` has quoted each value that begins with a dash.
 * @type {(commands?: string) => string}
 */
export const runnable = (commands = '') => commands.replace(/\bpmsapp(?: (?:'[^']*'|\\.|[^\s'\\&;|>#])+)+/g, command => {
  const words = [...command.match(/(?:'[^']*'|\\.|[^\s'\\])+/g) ?? []]
  const firstOption = words.findIndex(word => word.startsWith('-'))
  const options = firstOption < 0 ? []
    : [words.splice(firstOption).reduce((all, word) => all + (word.startsWith("'-") ? '=' : ' ') + word)]
  const dashed = words.findIndex(word => word.startsWith("'-"))

  if (dashed < 0) return [...words, ...options].join(' ')
  return [...words.slice(0, dashed), ...options, '--', ...words.slice(dashed)].join(' ')
})

/** freeName returns the name, and appends a number if the name is taken. */
export function freeName(name, taken) {
  let free = name
  for (let n = 2; taken.includes(free); n++) free = `${name}-${n}`
  return free
}
