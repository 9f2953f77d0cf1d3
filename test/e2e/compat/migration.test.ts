/** Migrates the recorded homes of every release, without starting a daemon. */
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import test, { type TestContext } from 'brittle'
import { toText } from '../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../lib/core/base/errors.ts'
import {
  migrateHome,
  overlayDisk,
  type OverlayDisk
} from '../../../lib/core/migrations/migrate-home.ts'
import { tryDecodePointer } from '../../../lib/core/records/current-pointer.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { canaryFormat } from '../../../lib/core/rollout/analysis/format.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import {
  featureReleases,
  load,
  release2bd17c2,
  release4eca9b6,
  released,
  releaseB684761,
  releases
} from './builds.ts'
import { featureArchive } from './features.ts'
import { restoreHomes, scenarioArchive, type Archive } from './homes.ts'
import { Workspace } from './workspace.ts'

type Files = Readonly<Record<string, string>>

const timeout = 300_000
const analysisNames = { attempt: 'record', id: 'handovers' }

/** The home `node` of a recording. */
class StoredNode {
  readonly #w = new Workspace()

  constructor(t: TestContext, archive: Archive) {
    t.teardown(() => this.#w.close())
    restoreHomes(this.#w, archive)
  }

  path(name: string): string {
    return this.#w.path(`node/${name}`)
  }

  files(): Files {
    const names = this.#w.list('node').map((name) => name.slice('node/'.length))
    const files = names.filter((name) =>
      statSync(this.path(name), { throwIfNoEntry: false })?.isFile()
    )
    return Object.fromEntries(files.map((name) => [name, readFileSync(this.path(name), 'latin1')]))
  }

  /** Null removes a file. */
  write(files: Readonly<Record<string, string | null | undefined>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(this.path(name)), { recursive: true })
      if (typeof text === 'string') writeFileSync(this.path(name), text, 'latin1')
      else rmSync(this.path(name), { recursive: true, force: true })
    }
  }

  /** Makes the installed release use the HTTP proxy. */
  useHold(): void {
    const name = `versions/${tryDecodePointer(readFileSync(this.path('current')))?.release}.run`
    this.write({ [name]: JSON.stringify({ ...JSON.parse(this.files()[name]!), hold: true }) })
  }

  /** With `stop`, each write after the first `writes` throws that error. */
  async migrate({
    hasBeforeHook = true,
    writes = Infinity,
    stop = new Error('killed')
  } = {}): Promise<OverlayDisk> {
    const real = realDisk()
    let done = 0
    const disk = overlayDisk({
      ...real,
      async writeDurable(path, bytes) {
        if (done++ >= writes) throw stop
        await real.writeDurable(path, bytes)
      }
    })
    await migrateHome(disk, this.#w.path('node'), { hasBeforeHook })
    return disk
  }
}

for (const release of releases) {
  test(
    `a home of ${release.name} migrates alike after any kill, and in memory`,
    { timeout },
    async (t) => {
      const archives = [scenarioArchive(release)]
      if (featureReleases.includes(release)) archives.push(featureArchive(release))
      for (const archive of archives) {
        const node = new StoredNode(t, archive)
        node.useHold()
        const before = node.files()
        await node.migrate()
        const after = node.files()
        const changed = Object.keys(after).filter((name) => after[name] !== before[name])
        const undo = (): void =>
          node.write(Object.fromEntries(changed.map((name) => [name, before[name]])))
        t.is(after['daemon/format'], '1\n')
        t.alike(
          Object.keys(before).filter((name) => !(name in after)),
          [],
          'no file is lost'
        )
        await assertReadsAlike(t, before, after)

        for (let writes = 0; writes < changed.length; writes++) {
          undo()
          await t.exception(node.migrate({ writes }), /killed/)
          t.absent(node.files()['daemon/format'], 'the number comes last')
          await node.migrate()
          t.alike(node.files(), after, `after a kill at write ${writes}`)
        }

        undo()
        const disk = await node.migrate({
          writes: 0,
          stop: new OtaError('NO_PERMISSION', 'read-only')
        })
        t.alike(node.files(), before)
        for (const name of changed.filter((one) => one !== 'daemon/format'))
          t.is(toText((await disk.read(node.path(name)))!), after[name], `${name} in memory`)
      }
    }
  )
}

const outputs = (format: typeof canaryFormat, text: string) =>
  json.parse(format(analysisNames), text, 'the analysis').attempt?.analysis.outputs

/** This version reads what 0.33.0 read before the migration, and 0.33.0 still does. */
async function assertReadsAlike(t: TestContext, before: Files, after: Files): Promise<void> {
  const [old, migrated] = [before['daemon/analysis'], after['daemon/analysis']]
  if (old === undefined || migrated === undefined) return
  const build = await released(release4eca9b6)
  const theirs = await load<{ canaryFormat: typeof canaryFormat }>(build, 'rollout/analysis/format')
  const expected = outputs(theirs.canaryFormat, old)
  t.alike(outputs(theirs.canaryFormat, migrated), expected)
  t.alike(outputs(canaryFormat, migrated), expected)
}

function failuresFile(message: string, daemon?: string): Files {
  const failures = [{ release: 'next', atMs: 0, source: 'app', message }]
  return { 'daemon/failures.json': JSON.stringify({ v: 1, failures, daemon }) }
}

test('a home is migrated once, and again after an earlier version has run in it', async (t) => {
  const node = new StoredNode(t, scenarioArchive(release4eca9b6))
  await node.migrate()
  for (const [daemon, isMigrated] of [
    ['0.34.0', false],
    ['0.33.0', true],
    [undefined, true]
  ] as const) {
    node.write(failuresFile('not healthy within 60000 ms of its start', daemon))
    await node.migrate()
    t.is(node.files()['daemon/failures.json']?.includes('"start-timeout"'), isMigrated, daemon)
  }
  node.write({ 'daemon/format': '2\n' })
  await node.migrate()
  t.is(node.files()['daemon/format'], '2\n', "a later version's number stays")
})

test('damaged files stay as they are, and do not stop the migration', async (t) => {
  const node = new StoredNode(t, scenarioArchive(release2bd17c2))
  const damaged = {
    'daemon/failures.json': '{"failures":[',
    'daemon/analysis': '[]',
    current: '\0'
  }
  node.write({ ...damaged, 'daemon/format': 'junk' })
  const before = node.files()
  await node.migrate()
  t.alike(node.files(), { ...before, 'daemon/format': '1\n', 'daemon/hook-moment': 'either\n' })
})

test('only a home that used the HTTP proxy before 0.5.0 lists every proxy, once', async (t) => {
  const [old, plain, later] = [releaseB684761, releaseB684761, release4eca9b6].map(
    (release) => new StoredNode(t, scenarioArchive(release))
  ) as [StoredNode, StoredNode, StoredNode]
  for (const node of [old, later]) node.useHold()
  for (const node of [old, plain, later]) await node.migrate()
  const lists = () => [old, plain, later].map((node) => node.files()['trusted-proxies'])
  t.alike(lists(), ['0.0.0.0/0\n::/0\n', undefined, undefined])
  t.is(old.files()['trust-all-proxies'], '', 'as 0.33.0 reads it')

  for (const node of [old, later]) {
    node.write({ 'trusted-proxies': null, manifests: null, ...failuresFile('', '0.33.0') })
    await node.migrate()
  }
  t.alike(
    lists(),
    [undefined, undefined, undefined],
    'neither after its deletion, nor after damage'
  )
})

test('a home keeps the moment that its hook had under an earlier version', async (t) => {
  const masked = { 'daemon/masked.json': '{}' }
  const blocked = failuresFile('[hooks] before: exited with code 1')
  for (const [moment, files, hasBeforeHook] of [
    ['stopped', {}, true],
    ['either', {}, false],
    ['either', { current: null }, true],
    ['running', masked, true],
    ['either', { ...masked, ...blocked }, true]
  ] as const) {
    const node = new StoredNode(t, scenarioArchive(release2bd17c2))
    node.write(files)
    await node.migrate({ hasBeforeHook })
    node.write({ ...masked, ...failuresFile('', '0.33.0') })
    await node.migrate()
    t.is(node.files()['daemon/hook-moment'], `${moment}\n`)
  }
})
