// Tests that each task of the manual that has a control in the web interface quotes it before its first command. The
// arguments are the manual's folder, and the list of tasks.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

const read = file => readFileSync(file, 'utf8')
const [docs, list] = process.argv.slice(2)

/** A command is a block of code, or a call of pmsapp within a sentence. */
const command = /\n\n {4}|`pmsapp\s/

/** faultOf says what is wrong with the text below a heading, or returns nothing. */
function faultOf(text, control) {
  const quotesControl = part => part.replace(/\s+/g, ' ').includes(`"${control}`)
  if (!quotesControl(text)) return `expected it to name "${control}"`

  const [introduction] = `\n\n${text}`.split(command)
  if (!quotesControl(introduction)) return `expected "${control}" before its first command`
}

function sectionOf(page, title) {
  const section = read(`${docs}/${page}.md`).split(/^## /m).find(text => text.startsWith(`${title}\n`))
  assert.ok(section, `expected ${page} to have the section "${title}"`)

  return section.slice(title.length + 1)
}

assert.equal(faultOf('Press "Add a\ndisk…", or type:\n\n    pmsapp pool add', 'Add a disk'), undefined)
const faulty = ['Add a disk.', '    pmsapp pool add\n\nOr "Add a disk".', 'Run `pmsapp pool add`, or "Add a disk".']
for (const text of faulty) {
  assert.ok(faultOf(text, 'Add a disk'), `expected a fault in: ${text}`)
}

const tasks = [...read(list).matchAll(/^([A-Z]+): (.*?) {2,}"(.+?)"/gm)]
assert.ok(tasks.length > 80, `expected more than 80 tasks with a control, got ${tasks.length}`)

assert.deepEqual(tasks.flatMap(([, page, title, control]) => {
  const fault = faultOf(sectionOf(page, title), control)
  return fault ? [`${page}: ${title}: ${fault}`] : []
}), [])
