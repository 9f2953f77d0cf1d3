// Compares `.otaignore` with git, for chosen and generated patterns.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import * as fc from 'fast-check'
import { applyExclusions } from '../../../../lib/core/artifact/exclude.ts'
import { blockingDisk } from '../../../../lib/host/system/blocking-disk.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'

const names = [
  'a',
  'b',
  'ab',
  'A',
  '.a',
  '1',
  'a1',
  'a.b',
  'a b',
  'é',
  'aé',
  '[a]',
  '!a',
  '#a',
  '*',
  '-',
  ']',
  '^',
  'a+',
  '(a)',
  '$'
]
const folders = ['', 'd/', 'd/d/', 'd/e/', 'e/', 'e/ad/d/', '.d/']
const files = folders.flatMap((folder) => names.map((name) => folder + name))

/** Returns the lists of patterns for which git and `applyExclusions` keep different files. */
async function disagreements(t: TestContext, lists: readonly string[]): Promise<string[]> {
  const top = await t.tmp()
  const tree = await writeTree(
    join(top, 'tree'),
    Object.fromEntries(files.map((path) => [path, '']))
  )
  mkdirSync(join(top, 'git'))
  const env = { PATH: process.env['PATH'], GIT_DIR: join(top, 'git'), GIT_WORK_TREE: tree }
  const git = (...args: string[]) => execFileSync('git', args, { cwd: tree, env, encoding: 'utf8' })
  git('init', '--quiet', '--initial-branch=main')
  const found: string[] = []
  for (const list of lists) {
    writeFileSync(join(tree, '.otaignore'), list)
    const kept = git('ls-files', '-z', '--others', '--exclude-from=.otaignore').split('\0')
    const { excluded } = await applyExclusions(blockingDisk(), tree)
    const isKept = (path: string) => !excluded.some((name) => `${path}/`.startsWith(`${name}/`))
    const different = files.find((path) => isKept(path) !== kept.includes(path))
    if (different !== undefined) found.push(`${JSON.stringify(list)} for ${different}`)
  }
  return found
}

test('classes, escapes, anchors and negation match as in git', async (t) => {
  const lists = String.raw`.[!.]* a[^0-9] a[[:digit:]] [[:upper:][:punct:]] [![:alpha:]] []] [!]] [a-] [b-a] [a
    [[:nope:]] \[a] \!a \#a #a \* a\ a? a?? [é] d[/]a d?a **/d d/** d/**/a /a d/ a/ */a /*/ d/*/ e/**/d/ a+ (a) $`
  const several = [
    '*\n!*/\n!a',
    'd/\n!d/a',
    'd/*\n!d/a',
    'd/**\n!d/e/\n!a',
    'a\\ b  \r\n',
    'a\n!a\na'
  ]
  t.alike(await disagreements(t, [...lists.split(/\s+/), ...several]), [])
})

test('generated patterns match as in git', async (t) => {
  const atoms = String.raw`a b d e 1 . é * * ? [ab] [!a] [^.] [a-e] [[:alpha:]] [![:digit:]] []a] \* \a [ ] - + ^ $`
  const name = fc
    .array(fc.constantFrom(...atoms.split(' ')), { minLength: 1, maxLength: 3 })
    // Some versions of git read `a**/b` otherwise than their manual says.
    .map((parts) => parts.join('').replaceAll(/\*{2,}/g, '*'))
  const path = fc.array(fc.oneof(name, name, fc.constantFrom('**', '*', 'd')), {
    minLength: 1,
    maxLength: 3,
    size: 'small'
  })
  const pattern = fc
    .tuple(
      fc.constantFrom('', '', '!'),
      fc.constantFrom('', '', '/'),
      path,
      fc.constantFrom('', '', '/', ' ')
    )
    .map(([not, anchor, parts, end]) => not + anchor + parts.join('/') + end)
    .filter((text) => !/^!?\.\//.test(text))
  const lists = fc.array(pattern, { minLength: 1, maxLength: 6 }).map((lines) => lines.join('\n'))
  t.alike(await disagreements(t, await fc.sample(lists, { numRuns: 150 })), [])
})
