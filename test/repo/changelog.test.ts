/** Checks that the changelog keeps the form that someone who upgrades relies on. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { pagesIn } from '../support/docs/pages.ts'

const changelog = readFileSync('CHANGELOG.md', 'utf8')
const entries = changelog.split(/^## /m).filter((section) => /^\d/.test(section))
const titleOf = (entry: string): string => entry.slice(0, entry.indexOf('\n'))

test('the newest entry is for this version, and every other names its released commit', (t) => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  t.is(titleOf(entries[0] ?? ''), version)
  for (const entry of entries.slice(1))
    t.ok(/^Released on \S+, from commit [0-9a-f]{7}/m.test(entry), titleOf(entry))
})

test('an entry has its warnings, one list of upgrade steps and its changes, in this order', (t) => {
  for (const entry of entries) {
    const headings = [...entry.matchAll(/^### (.+)$/gm)].map(([, heading]) => heading)
    const expected = ['Warnings', 'Upgrade steps', 'Changes'].filter((h) => headings.includes(h))
    t.alike(headings, expected, titleOf(entry))
  }
})

test('an entry opens with three lines of summary', (t) => {
  for (const entry of entries) t.ok(/^.+\n\n(?:- .+\n){3}\n(?!- )/.test(entry), titleOf(entry))
})

test('the manual and the changelog name only versions that have an entry', (t) => {
  const known = new Set(entries.map((entry) => titleOf(entry).replace(/\+.*/, '')))
  const unknown = ['README.md', 'SECURITY.md', 'CHANGELOG.md', ...pagesIn('docs')].flatMap((path) =>
    [...readFileSync(path, 'utf8').matchAll(/(?<![\d.])0\.[1-9]\d*\.0\b/g)]
      .filter(([version]) => !known.has(version))
      .map(([version]) => `${path}: ${version}`)
  )
  t.alike(unknown, [])
})

test('no upgrade step asks users to check their scripts', (t) => {
  for (const entry of entries) {
    const [steps = ''] = /^### Upgrade steps$[^]*?^### /m.exec(entry) ?? []
    t.is(/\bscripts\b|\bcheck your\b/i.exec(steps)?.[0], undefined, titleOf(entry))
  }
})

test('each entry has a date, newest first', (t) => {
  const dates = entries.flatMap(
    (entry) => /^(?:Dated|Released on) (\d{4}-\d\d-\d\d)/m.exec(entry)?.[1] ?? []
  )
  t.is(dates.length, entries.length)
  t.alike(dates, dates.toSorted().toReversed())
})

test('warnings are grouped by reader, and each begins with who is affected', (t) => {
  const sections = [...changelog.matchAll(/^### Warnings\n\n([^]*?)^### /gm)]
  for (const [, text = ''] of sections) t.ok(text.startsWith('#### For '), text.slice(0, 60))
  const warnings = sections
    .flatMap(([, text = '']) => text.split(/^#### For .+\n\n/m))
    .flatMap((text) => text.split(text.startsWith('#') ? /^##### .+\n\n/m : /^- /m).slice(1))
  t.ok(warnings.length > 0)
  t.alike(
    warnings.filter((warning) => !warning.startsWith('**If ')),
    []
  )
})

test('the table of requirements names only versions that have an entry', (t) => {
  const versions =
    readFileSync('docs/reference/versions.md', 'utf8').match(/(?<=^\| )\d\S+/gm) ?? []
  t.ok(versions.length > 0)
  t.alike(
    versions.filter((version) => !entries.map(titleOf).includes(version)),
    []
  )
})
