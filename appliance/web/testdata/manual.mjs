// Tests the links from the web interface to the manual, and the search. The working directory has the page's files. The
// first argument is a file with the manual's pages, anchors and sections. The others have texts of warnings and events.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

// As much of a browser as the modules need.
globalThis.Node = class {
  constructor(tag) { Object.assign(this, { tag, text: '', attributes: {}, style: {}, children: [] }) }
  append(child) {
    this.text += child instanceof Node ? child.text : child
    if (child instanceof Node) this.children.push(child)
  }
  setAttribute(key, value) { this.attributes[key] = value }
}
globalThis.document = { hidden: true, addEventListener() {}, createElement: tag => new Node(tag), createElementNS: (_, tag) => new Node(tag) }
globalThis.addEventListener = () => {}
globalThis.location = { hash: '#/' }

const load = file => import(pathToFileURL(file))
const { manualHref, sectionsByGuide, sectionsByView, sectionOfView, sectionOfWarning, withLinks } = await load('manual_links.js')
const { SearchIndex } = await load('manual_ranking.js')
const { views } = await load('views.js')
const { guides } = await load('maintenance_view.js')

const { exists, searchIndex } = JSON.parse(readFileSync(process.argv[2], 'utf8'))
const assertExist = (hrefs, of) => assert.deepEqual(hrefs.filter(href => !exists[href]), [], `the manual lacks these sections of ${of}`)

// Each view and each guide has a section.
assert.deepEqual([...sectionsByView.keys()].sort(), views.map(v => v[0]).sort(), 'sectionsByView in manual_links.js needs each view')
assert.deepEqual([...sectionsByGuide.keys()].sort(), [...guides.keys()].sort(), 'sectionsByGuide in manual_links.js needs each guide')
assertExist([...sectionsByView.values(), ...sectionsByGuide.values(), sectionOfWarning('pool-full')].map(manualHref), 'manual_links.js')
assert.equal(sectionOfView('repairs', 'make-room', ''), sectionsByGuide.get('make-room'))
assert.equal(sectionOfView('repairs', 'warning', '#/repairs/warning?kind=clock'), 'EVENTS#warning-clock')
assert.equal(sectionOfView('volumes', 'make-room', ''), sectionsByView.get('volumes'))

// So have the links that the page's files spell out.
const named = readdirSync('.').flatMap(file => [...readFileSync(file, 'utf8').matchAll(/manualLink\('([^']*)'|href="(\/manual\/[^"]*)"/g)])
assert.ok(named.length > 4)
assertExist(named.map(m => m[2] ?? manualHref(m[1])), 'the page')

// Citations in messages become links, also those that earlier releases have stored.
const linksIn = message => withLinks(message).children?.map(a => a.attributes.href) ?? []
const citing = process.argv.slice(3).flatMap(file => readFileSync(file, 'utf8').split('\n')).filter(line => /\.md\b/.test(line))
assert.ok(citing.length > 4)
for (const line of citing) assert.match(linksIn(line).join(), /#/, line)
assertExist(citing.flatMap(linksIn), 'messages')
assert.deepEqual(linksIn('see "A split brain" in docs/RECOVERY.md, and /usr/share/doc/pmsapp/pmsapp.example.toml.'),
  ['/manual/RECOVERY.html#a-split-brain', '/manual/pmsapp.example.toml'])
assert.equal(withLinks('<b> (/usr/share/doc/pmsapp/HOSTS.md).').text, '<b> (HOSTS in the manual).')
assert.equal(withLinks('the file /srv/docs/PLAN.md is gone'), 'the file /srv/docs/PLAN.md is gone')

// The search prefers headings, and takes no word for a pattern.
const index = new SearchIndex(searchIndex)
const first = query => index.search(query)[0]?.[0]
assert.equal(first('Split BRAIN'), 'RECOVERY.html#a-split-brain')
assert.equal(first('disks-wear-together'), 'EVENTS.html#warning-disks-wear-together')
for (const query of ['split xyzzy plugh', '.*+(', ' ']) assert.equal(first(query), undefined, query)
assert.deepEqual(index.excerpt('One <b> and a B.', '<b> b.'), ['One <', 'b', '> and a ', 'B', '.'])
assert.deepEqual(index.excerpt('Backups of resized disks', 'ups expand'), ['Backups of ', 'resized', ' disks'])
assert.match(index.excerpt(`${'before '.repeat(50)}needle${' after'.repeat(50)}`, 'needle').join('|'), /^… (before )+\|needle\|( after)+ …$/)

// It completes the last word, and covers the help of the commands.
assert.match(first('wiregu'), /wireguard/)
assert.equal(first('--stall'), 'CLI.html#pmsapp-node-linger')

// It forgives one typo in any word, but leaves the manual's own words alone.
for (const typed of ['wiregaurd', 'wiregard', 'wireguuard', 'wirequard']) assert.match(first(`${typed} xyzzy`), /wireguard/)
assert.equal(first('wyregaurd'), undefined)
assert.deepEqual(index.excerpt('A clock and a block', 'clock'), ['A ', 'clock', ' and a block'])

// Ordinary queries have their answer among the first three results.
const queriesIn = file => readFileSync(new URL(file, import.meta.url), 'utf8').match(/^[^#\n].*/gm)
const unansweredIn = file => queriesIn(file).flatMap(line => {
  const [query, answers] = line.split(' | ')
  const best = index.search(query).slice(0, 3).map(([link]) => link.replace('.html', ''))
  const isAnswered = answers.split(' ').some(answer => best.some(link => link === answer || link.startsWith(`${answer}#`)))

  return isAnswered ? [] : [`"${query}" should find ${answers}, but finds ${best.join(' ')}`]
})
assert.deepEqual(unansweredIn('manual_queries.txt'), [])

// Any edit of the manual shifts some ranks, so a few of these many queries may fail.
const unanswered = unansweredIn('manual_more_queries.txt')
assert.ok(unanswered.length <= 10, unanswered.join('\n'))
