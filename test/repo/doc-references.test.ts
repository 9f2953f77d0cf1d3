/** Checks cross-references between the documentation, the source and the tests. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'brittle'
import { manualPages } from '../support/docs/pages.ts'
import { sourceFiles } from '../support/sources.ts'
import { attacksPage, rowsOf, filesByScenario } from '../support/scenarios.ts'

/** Expected number of rows in the attack table. */
const scenarios = 115

// To regenerate the table: node dist/test/support/update-scenarios-page.js
test('the attack table lists exactly the test files that cover each scenario', (t) => {
  const page = rowsOf(readFileSync(attacksPage, 'utf8'))
  const tests = filesByScenario()
  t.is(page.size, scenarios, 'every scenario has a row')
  for (const [number, files] of page) {
    t.alike(files.toSorted(), tests.get(number) ?? [], `S${number}`)
  }
  const unlisted = [...tests.keys()].filter((number) => !page.has(number))
  t.alike(unlisted, [], 'every tested scenario has a row')
  t.comment(`checked ${page.size} scenarios, ${tests.size} covered by tests`)
})

/** Whether the cited scenario, page or numbered section exists. */
test('the source cites only pages that exist, and no scenario by number', (t) => {
  const citations = sourceFiles('lib').flatMap(
    (path) => readFileSync(path, 'utf8').match(/\bS\d+\b|\b(?:docs|spec)\/[\w./-]+\.md\b/g) ?? []
  )
  t.ok(citations.length > 0)
  t.alike(
    citations.filter((cited) => !existsSync(cited)),
    []
  )
})

function subfolders(parent: string): readonly string[] {
  const entries = readdirSync(parent, { withFileTypes: true })
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => `${parent}/${name}`)
}

test('lib/README.md lists exactly the layers', (t) => {
  const rows = readFileSync('lib/README.md', 'utf8').matchAll(/^\| `([^`]+)`/gm)
  const modules = subfolders('lib')
  t.alike([...rows].map((row) => `lib/${row[1]}`).toSorted(), modules.toSorted())
})

/** A page's text without its fenced code blocks. */
function readProse(page: string): string {
  return readFileSync(page, 'utf8').replaceAll(/^```[\s\S]*?^```$/gm, '')
}

/** The anchors that GitHub generates for a page's headings. */
function anchorsOf(page: string): readonly string[] {
  return [...readProse(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-')
  )
}

function linkResolves(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#')
  const target = path === '' ? page : join(dirname(page), path)
  return existsSync(target) && (anchor === undefined || anchorsOf(target).includes(anchor))
}

test('relative links and anchors in the documentation resolve', (t) => {
  let links = 0
  for (const page of manualPages()) {
    for (const [, link = ''] of readProse(page).matchAll(/\]\((?!https?:)([^)]+)\)/g)) {
      links += 1
      if (!linkResolves(page, link)) t.fail(`${page} links to ${link}`)
    }
  }
  t.ok(links >= 100, `${links} links, at least 100`)
  t.absent(linkResolves('README.md', 'docs/missing.md'), 'a missing page is detected')
  t.absent(linkResolves('README.md', '#missing'), 'a missing anchor is detected')
})
