// How sizes, times and lists are written, and how the values that users type are read.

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

/** formatThroughput writes bytes per second, as in "1.5 MiB/s". */
export const formatThroughput = n => `${bytes(Math.round(n))}/s`

/** flagSize writes a size for a command line: exactly, and as short as possible. */
export function flagSize(n) {
  for (let i = units.length - 1; i > 0; i--) {
    if (n % 1024 ** i === 0) return `${n / 1024 ** i}${units[i][0]}`
  }
  return String(n)
}

/**
 * fieldSize writes a size exactly, for a field of a form, which needs a unit.
 * @type {(n: number) => string}
 */
export const fieldSize = n => n % 1024 ? `${n} B` : flagSize(n)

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

/**
 * count writes a number with a word, as in "1 node" and "2 nodes". Days get no separator, because users may type them
 * into a field, where "3,650" is ambiguous.
 */
export const count = (n, one, many = one + 's') => `${n > 999 && one !== 'day' ? digits(n) : n} ${n === 1 ? one : many}`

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

/**
 * slug is how the name of a tab, a column or a filter is written in a URL.
 * @type {(name: string) => string}
 */
export const slug = name => name.toLowerCase().replaceAll(' ', '-')

/** @type {(data: Uint8Array) => string} */
export const base64 = data => btoa(Array.from(data, byte => String.fromCharCode(byte)).join(''))

/**
 * groupBy returns the items by their keys. The groups and their items keep the order of the list.
 * @type {<T, K>(all: T[], keyOf: (item: T) => K) => Map<K, T[]>}
 */
export function groupBy(all, keyOf) {
  const groups = new Map()
  for (const item of all) {
    const key = keyOf(item)
    if (!groups.get(key)?.push(item)) groups.set(key, [item])
  }
  return groups
}

/**
 * newerFirst orders snapshots or backups by their time.
 * @type {(a: {time: string}, b: {time: string}) => number}
 */
export const newerFirst = (a, b) => Date.parse(b.time) - Date.parse(a.time)

// The rest of this file reads typed values. The nodes do so by the package internal/input, whose testdata/examples.json
// both must satisfy.

/**
 * isAmbiguousSize tells whether the separator in a size may stand for thousands, as in "2,000 GB" and "2.000 GB".
 * @type {(typed: string) => boolean}
 */
export const isAmbiguousSize = typed => /^\s*[1-9]\d{0,2}([.,]\d{3})+(?!\d)/.test(typed)

/**
 * parseSize returns the bytes of a size such as "100G", "1.5 TiB" or "512 bytes", or NaN for any other text. As
 * everywhere in pmsApp, K is 1024. A size with a prefix is rounded up to whole blocks. A number without a unit is
 * refused, because few people mean bytes by it.
 * @param {string} typed
 */
export function parseSize(typed) {
  const plain = /^(\d{1,16})\s*b(?:ytes?)?$/i.exec(typed.trim())
  if (plain) return Number(plain[1])

  const form = /^(\d+(?:[.,]\d+)?|\.\d+)\s*([kmgtp])(?:i|i?b|i?bytes?)?$/i.exec(typed.trim())
  if (!form || isAmbiguousSize(typed)) return NaN

  return Math.ceil(parseFloat(form[1].replace(',', '.')) * 1024 ** ' kmgtp'.indexOf(form[2].toLowerCase()) / 4096) * 4096
}

/**
 * sizeAsRead tells a user how a typed size is understood. It is empty for a text that is no size.
 * @type {(typed: string) => string}
 */
export const sizeAsRead = typed => parseSize(typed) > 0 ? `That is ${bytes(parseSize(typed))}.` : ''

/**
 * wordsIn returns the entries of a list. The number after a portal, as in 10.0.0.5:3260,1, is no entry.
 * @type {(typed: string) => string[]}
 */
export const wordsIn = typed => typed.replace(/(:\d+),\d+(?![\w.:])/g, '$1').split(/[\s,;]+/).filter(Boolean)

/** @type {(typed: string) => string} */
const singleSpaced = typed => typed.trim().replace(/\s+/g, ' ')

/** @type {(digits: string) => number} */
const decimal = digits => parseFloat(digits.replace(',', '.'))

/**
 * parseRate returns the bytes per second of "5M", "1.5 MiB/s" or "20 Mbit/s". It is 0 for no limit, and NaN for a text
 * that is no rate.
 * @param {string} typed
 */
export function parseRate(typed) {
  const amount = singleSpaced(typed).replace(/ ?(\/ ?s(ec)?| (per|a) second)$/i, '')
  if (['0', 'none', 'no limit', 'unlimited'].includes(amount)) return 0

  const line = /^(\d{1,9}(?:[.,]\d{1,2})?) ?([kKMG])(?:[bB]its?|bps)$/.exec(amount)
  if (!line) return parseSize(amount)

  return Math.floor(Math.round(decimal(line[1]) * 1000 ** ' KMG'.indexOf(line[2].toUpperCase())) / 8)
}

/** @type {[RegExp, number][]} A single letter must be in lower case, because M could stand for months. */
const timeUnits = [[/^(ms|msecs?|milliseconds?)$/, 0.001], [/^(s|secs?|seconds?)$/, 1], [/^(m|mins?|minutes?)$/, 60],
  [/^(h|hrs?|hours?)$/, 3600], [/^(d|days?)$/, 86400], [/^(w|weeks?)$/, 604800]]

/**
 * parseDuration returns the seconds of "90s", "2 min" or "1 h 30 min", or NaN for any other text.
 * @param {string} typed
 */
export function parseDuration(typed) {
  let rest = singleSpaced(typed).replace(/^an? /, '1 ')
  if (rest === '0') return 0

  let seconds = rest ? 0 : NaN
  while (rest) {
    const part = /^(\d+,\d{1,2}|\d+(?:\.\d*)?|\.\d+) ?(\p{L}+)(?:, | and | )?/u.exec(rest)
    if (!part) return NaN

    const word = part[2].length > 1 ? part[2].toLowerCase() : part[2]
    seconds += decimal(part[1]) * (timeUnits.find(([names]) => names.test(word))?.[1] ?? NaN)
    rest = rest.slice(part[0].length)
  }

  return Math.round(seconds * 1000) / 1000
}

// The following functions are for the property `read` of a field. Each returns the form that the field's check expects.
// It leaves a text alone that it cannot read, so that the check refuses it.

/** @type {(typed: string, count: number) => string} */
const ifWhole = (typed, count) => Number.isSafeInteger(count) ? String(count) : typed.trim()

/** @type {(typed: string) => string} */
export const inSeconds = typed => ifWhole(typed, parseDuration(typed))

/** @type {(typed: string) => string} */
export const inDays = typed => ifWhole(typed, parseDuration(typed) / 86400)

/**
 * asSize returns a rate as a size, and nothing for no limit.
 * @param {string} typed
 */
export function asSize(typed) {
  const rate = parseRate(typed)
  if (Number.isNaN(rate)) return typed.trim()

  return rate ? `${rate} B` : ''
}

/**
 * initiatorsIn returns the names in a list, or in the text of /etc/iscsi/initiatorname.iscsi. If that file has no name,
 * the result has its key GenerateName, so that the list is refused and not taken for empty.
 * @param {string} typed
 */
export function initiatorsIn(typed) {
  const lines = typed.split('\n').map(line => line.trim()).filter(line => !/^(#|InitiatorAlias\s*=)/i.test(line))

  return lines.map(line => line.replace(/^InitiatorName\s*=\s*(?=\S)/i, '').replace(/,i,0x[0-9a-f]{12}/gi, ''))
    .flatMap(line => line.split(/[\s,;]+/)).map(name => name.replace(/^"(.+)"$/, '$1')).filter(Boolean)
}
