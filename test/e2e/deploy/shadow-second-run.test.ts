/** A release command or `persist` does not excuse a broken release, nor get a good one refused. */
import { mkdirSync, readdirSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { persistTarget } from '../../../lib/core/artifact/symlink-rules.ts'
import { inlineOtaJson, serve, ShadowFixture, skip } from '../../support/host/shadow-fixture.ts'

const slow = { skip, timeout: 300_000 }
const state = (name: string): string => `process.env.OTA_STATE_DIR + '/${name}'`
/** The error names no file. */
const needs = (path: string): string => `if (!fs.existsSync(${path})) process.exit(1);`
const migrate = `fs.writeFileSync(${state('schema')}, ''); fs.writeFileSync('uploads/new', '')`
const missingModule = "require('left-pad')"

interface Upgrade {
  readonly old?: string
  readonly next: string
  readonly command?: string
  readonly shipsFolder?: true
  readonly isLarge?: true
}

async function verdictOf(t: TestContext, upgrade: Upgrade): Promise<string | undefined> {
  const { old = serve, next, command = migrate, shipsFolder, isLarge } = upgrade
  const fixture = await ShadowFixture.open(await t.tmp())
  const from = await fixture.live('old', { settings: '' })
  const uploads = join(fixture.home.path, 'persist/uploads')
  mkdirSync(uploads, { recursive: true })
  writeFileSync(join(uploads, 'logo'), '')
  if (isLarge) truncateSync(join(uploads, 'logo'), 2 ** 29)
  const ota = { release: { run: ['node', 'migrate.js'] }, persist: { folders: ['uploads'] } }
  for (const [release, app, run] of [
    ['old', old, migrate],
    ['next', next, command]
  ] as const) {
    const [appJs, migrateJs] = [app, run].map((text) => `const fs = require('fs'); ${text}`)
    const files = { 'app.js': appJs!, 'migrate.js': migrateJs!, 'ota.json': inlineOtaJson(ota) }
    await fixture.install(release, { from: files })
    const folder = join(fixture.home.tree(release), 'uploads')
    if (release === 'next' && shipsFolder) {
      mkdirSync(folder)
      writeFileSync(join(folder, 'seed'), '')
    } else symlinkSync(persistTarget('uploads'), folder)
  }
  const { event, report } = await fixture.shadow('next', { from })
  const live = [uploads, fixture.home.places('old', from.gen).state]
  t.alike(
    live.flatMap((folder) => readdirSync(folder)),
    ['logo', 'settings']
  )
  t.comment(report?.why.join('; '))
  return event?.tag === 'shadowed' ? event.shadow : event?.tag
}

const broken: Record<string, Upgrade> = {
  'lacks a module': { next: missingModule },
  'exits without a word, and the old version needs its migration': {
    old: needs(state('schema')) + serve,
    next: 'process.exit(1)',
    shipsFolder: true
  },
  'lacks a module, and has too many uploads to copy': { next: missingModule, isLarge: true }
}

const good: Record<string, Upgrade> = {
  'its migration': { next: needs(state('schema')) + serve },
  'a file in its state folder': { next: needs(state('settings')) + serve },
  'an upload beside a shipped file': {
    next: needs("'uploads/logo'") + needs("'uploads/seed'") + serve,
    shipsFolder: true
  },
  'one of too many uploads to copy': { next: needs("'uploads/logo'") + serve, isLarge: true },
  'a migration that fails in the jail': {
    next: needs(state('schema')) + serve,
    command: 'process.exit(1)'
  },
  'a migration that skips its work without the database': {
    next: needs(state('schema')) + serve,
    command: "require('net').connect(5432, '127.0.0.1').on('error', () => {})"
  },
  'a service after its migration': {
    next: `${needs(state('schema'))} require('net').connect(6390, '127.0.0.1')`
  },
  'a service on a socket': { next: "require('net').connect('/tmp/cache.sock')" }
}

for (const [name, upgrade] of Object.entries(broken)) {
  test(`a release is refused that ${name}`, slow, async (t) => {
    t.is(await verdictOf(t, upgrade), 'failed')
  })
}

for (const [name, upgrade] of Object.entries(good)) {
  test(`a release goes on that newly needs ${name}`, slow, async (t) => {
    t.is(await verdictOf(t, upgrade), 'unavailable')
  })
}
