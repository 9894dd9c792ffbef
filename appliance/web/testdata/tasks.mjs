// Tests that the tasks of the manual's groups Operate and Protect, and of the pages in otherPages, can be done in the
// web interface, or are listed with the reason why not. The working directory has the page's files. The arguments are
// the manual's folder, and that list.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'

const read = file => readFileSync(file, 'utf8')
const [docs, list] = process.argv.slice(2)

const groups = read(`${docs}/README.md`).split(/^## /m).filter(group => /^(Operate|Protect)\n/.test(group))
const otherPages = ['HOSTS', 'SHARES', 'MIGRATE', 'RESTORE', 'RECOVERY']
const pages = [...groups.join().match(/[A-Z]+(?=\.md)/g).filter(page => page !== 'WEB'), ...otherPages]
const sections = pages.flatMap(page => read(`${docs}/${page}.md`).match(/(?<=^## ).*/gm).map(title => `${page}: ${title}`))

const ways = new Map([...read(list).matchAll(/^([A-Z]+: .*?) {2,}(.+)/gm)].map(([, section, way]) => [section, way]))
const source = readdirSync('.').filter(name => name.endsWith('.js')).map(read).join()
const controls = [...ways.values()].flatMap(way => [...way.matchAll(/"(.+?)"/g)].map(([, text]) => text))

assert.ok(sections.length > 100, `expected more than 100 sections, got ${sections}`)
assert.deepEqual([
  ...sections.filter(section => !/^("|shell: |no task$)/.test(ways.get(section) ?? '')).map(section => `${section}: tasks.txt needs its control or a reason`),
  ...[...ways.keys()].filter(section => !sections.includes(section)).map(section => `${section}: the manual has no such section`),
  ...controls.filter(text => !source.includes(`'${text}`) && !source.includes(`\`${text}`)).map(text => `the web interface has no "${text}"`)], [])
