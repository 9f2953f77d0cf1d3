/** Whatever the rules, the refused files are those that git ignores, also when git cannot be asked. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import test from 'brittle'
import type { Manifest } from '../../../../lib/core/artifact/manifest.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { compareWithLast } from '../../../../lib/publisher/pack/ignored-before.ts'
import { findIgnored } from '../../../../lib/publisher/pack/ignored-paths.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { seedFor } from '../../../support/publisher/simulation.ts'

const random = new SeededRandom(seedFor(1))
const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!

const folders = ['', 'a/', 'a/b/', 'b/', 'b/a/', 'c [1]/']
const paths = folders.flatMap((folder) => ['x.sql', 'y', 'z.js'].map((name) => folder + name))
const patterns = '*.sql y /y a a/ /b b/y a/* **/a/y b/** *.js z.* app/a app/y'.split(' ')

test('with and without a repository, the ignored files are those of git', async (t) => {
  const top = await t.tmp()
  const git = (...args: string[]): string => String(execFileSync('git', ['-C', top, ...args]))
  const entries = [...paths, 'kept'].map((path) => ({ tag: 'file', path, size: 1 }))
  for (const { path } of entries) {
    mkdirSync(dirname(`${top}/app/${path}`), { recursive: true })
    writeFileSync(`${top}/app/${path}`, 'x')
  }
  git('init', '--quiet')
  const manifest = { entries } as unknown as Manifest
  const options = {
    folder: `${top}/app`,
    manifest,
    programs: [],
    assets: [],
    isChosen: () => false
  }
  let count = 0
  for (let round = 0; round < 25; round++) {
    const lists = ['../', ...folders].map((folder) => {
      const lines = [0, 1]
        .filter(() => random.next() < 0.5)
        .map(() => pick(['', '', '!']) + pick(patterns))
      writeFileSync(`${top}/app/${folder}.gitignore`, lines.join('\n'))
      return `${folder}: ${lines.join(' ')}`
    })
    const expected = git('-C', 'app', 'ls-files', '-z', '-oi', '--exclude-standard')
      .split('\0')
      .filter((path) => paths.includes(path))
    const asked = await findIgnored(realDisk(), options)
    renameSync(`${top}/.git`, `${top}/hidden`)
    const read = await findIgnored(realDisk(), options)
    renameSync(`${top}/hidden`, `${top}/.git`)
    t.alike(asked.map(({ path }) => path).toSorted(), expected.toSorted(), lists.join(' | '))
    t.alike(read, asked)
    count += asked.length
  }
  t.ok(count > 50, `${count} ignored files`)
})

test('no last release lets a new file pass that is not a hashed asset', (t) => {
  const names = [
    'geo.txt',
    'dump-1.sql',
    'keys.js',
    'users-2.json',
    '3.zip',
    'app-4.js',
    'up/5.png'
  ]
  const candidates = names.flatMap((name) => [`data/${name}`, `www/${name}`])
  const wrong: string[] = []
  let passed = 0
  for (let round = 0; round < 300; round++) {
    const [before = [], all = [], chosen = []] = [0.3, 0.6, 0.2].map((share) =>
      candidates.filter(() => random.next() < share)
    )
    const isChosen = (path: string): boolean => chosen.includes(path)
    const ignored = all
      .filter((path) => !isChosen(path))
      .map((path) => ({ path, root: path.replace(/\/.*/, '/') }))
    const { added } = compareWithLast({ ignored, all, before, isChosen })
    const isRefused = (path: string): boolean => added.some((one) => path.startsWith(one))
    for (const { path, root } of ignored) {
      const script = `${root}app-4.js`
      const isBuilt = /\d\.(?:js|png)$/.test(path) && before.includes(script) && !isChosen(script)
      if (isRefused(path) === (before.includes(path) || isBuilt))
        wrong.push(`${path} after ${before.join()}`)
      if (isBuilt && !before.includes(path)) passed++
    }
    wrong.push(...all.filter((path) => isChosen(path) && isRefused(path)))
  }
  t.alike(wrong, [])
  t.ok(passed > 0)
})
