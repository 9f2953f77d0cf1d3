/** Checks cross-references between the documentation, the source and the tests. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'brittle'
import { manualPages, pagesIn } from '../support/docs/pages.ts'
import { sourceFiles } from '../support/sources.ts'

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

test('lib/README.md links to the README of each layer', (t) => {
  const rows = readFileSync('lib/README.md', 'utf8').matchAll(/^\| \[\w+\]\((\w+)\/README\.md\)/gm)
  t.alike([...rows].map((row) => `lib/${row[1]}`).toSorted(), subfolders('lib').toSorted())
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

function linksOf(page: string): readonly string[] {
  return [...readProse(page).matchAll(/\]\((?!https?:)([^)]+)\)/g)].map(([, link = '']) => link)
}

const pages = [...manualPages(), ...pagesIn('test', 'scripts')]

test('relative links and anchors in the documentation resolve', (t) => {
  const links = pages.flatMap((page) => linksOf(page).map((link) => [page, link] as const))
  t.alike(
    links.filter(([page, link]) => !linkResolves(page, link)),
    []
  )
  t.ok(links.length >= 100, `${links.length} links, at least 100`)
  t.absent(linkResolves('README.md', 'docs/missing.md'), 'a missing page is detected')
  t.absent(linkResolves('README.md', '#missing'), 'a missing anchor is detected')
})

test('the README or the architecture leads to every page', (t) => {
  const reached = new Set(['README.md', 'lib/README.md'])
  for (const page of reached) {
    for (const target of targetsOf(page)) if (pages.includes(target)) reached.add(target)
  }
  t.alike(
    pages.filter((page) => !reached.has(page)),
    []
  )
})

test('spec/README.md lists every specification', (t) => {
  const listed = linksOf('spec/README.md').filter((link) => !link.startsWith('../'))
  t.alike([...listed, 'README.md'].toSorted(), readdirSync('spec').toSorted())
})

/** The files that a page links to, relative to the repository's root. */
function targetsOf(page: string): readonly string[] {
  return linksOf(page).map((link) => join(dirname(page), link.replace(/#.*/, '')))
}

test('the index of the reference lists every page of it', (t) => {
  const listed = new Set(['docs/reference/README.md', ...targetsOf('docs/reference/README.md')])
  t.alike(
    pagesIn('docs/reference').filter((page) => !listed.has(page)),
    []
  )
})

const isUnshipped = (path: string): boolean =>
  /^(?:(?:lib|bin|scripts|test)\/|\.\w|fixtures\/(?!examples\b))/.test(path)

test('no page of the package links to a folder that the package lacks', (t) => {
  const shipped = manualPages().filter((page) => !isUnshipped(page))
  t.alike(shipped.flatMap(targetsOf).filter(isUnshipped), [])
  t.ok(targetsOf('lib/README.md').some(isUnshipped), 'such a link is detected')
})

test('the guides link to the specification only for a proof, a protocol or its terms', (t) => {
  const allowed = new Set(['spec/clusters.md', 'spec/control-stream.md', 'spec/terms.md'])
  const guides = pagesIn('docs').filter((page) => !/reference\/|benchmarks/.test(page))
  const linked = guides.flatMap(targetsOf).filter((target) => target.startsWith('spec/'))
  t.ok(linked.length > 0)
  t.alike(
    linked.filter((target) => !allowed.has(target)),
    [],
    'facts for users go to docs/reference/'
  )
})

test('the paths that the READMEs of lib name exist', (t) => {
  // These exist only at run time.
  const stored = new Set(['cache/', 'layers/', 'laid/', 'locks/', 'build/test-logs/'])
  const paths = [...pagesIn('lib'), 'CONTRIBUTING.md', 'test/README.md'].flatMap((page) =>
    [...readProse(page).matchAll(/`([\w/-]+(?:\/|\.ts))`/g)].map(([, path = '']) => [page, path])
  )
  t.ok(paths.length >= 50, `${paths.length} paths`)
  const missing = paths.filter(
    ([page = '', path = '']) =>
      !stored.has(path) && !existsSync(join(dirname(page), path)) && !existsSync(path)
  )
  t.alike(missing, [])
})
