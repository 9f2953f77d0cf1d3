/** Runs a crash case against a real launcher and daemon. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { EDGES, type Edge } from '../../../lib/core/cutover/edges/edge-numbers.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import type { JournalLine } from '../../../lib/core/records/journal-line.ts'
import { decodeJournal } from '../../../lib/core/records/journal.ts'
import { decodePointer, type Pointer } from '../../../lib/core/records/current-pointer.ts'
import { releases, type AppName } from '../../support/host/test-daemon.ts'
import { removeTree } from '../../support/remove-tree.ts'
import { queryLauncher } from '../../support/daemon/running-node.ts'

/** An upgrade of real programs whose daemon is killed. */
export interface CrashCase {
  readonly from: AppName
  readonly to: AppName
  /** Edges after whose journal line the daemon dies, in `OTA_CRASH_AFTER_EDGE` format. */
  readonly kills: readonly string[]
  /** The app expected to serve at the end. */
  readonly end: AppName
  /** The new version is tried in a shadow first. */
  readonly shadow?: boolean
  /** The edges taken depend on timing, so some kills may not happen. */
  readonly varies?: boolean
}

const timeoutMs = 150_000
const pollMs = 50
const quarantined = 'is in quarantine'

/** Runs the case. Returns null on success, otherwise a description of the failure. */
export async function runCrashCase(crashCase: CrashCase): Promise<string | null> {
  const folder = await mkdtemp(join(tmpdir(), 'upswell-crash-'))
  const path = join(folder, 'home')
  await mkdir(path, { mode: 0o700 })
  const driver = fileURLToPath(new URL('./crashing-daemon.js', import.meta.url))
  const shadow = crashCase.shadow === true ? ['shadow'] : []
  const daemon = [
    process.execPath,
    driver,
    path,
    process.cwd(),
    crashCase.from,
    crashCase.to,
    ...shadow
  ]
  const launch = fileURLToPath(new URL('../../support/host/launch.js', import.meta.url))
  const launcher = spawn(process.execPath, [launch, path, ...daemon], {
    stdio: 'ignore',
    env: { ...process.env, OTA_CRASH_AFTER_EDGE: crashCase.kills.join(',') }
  })
  try {
    return await waitForEnd(path, crashCase)
  } finally {
    launcher.kill('SIGTERM')
    if (launcher.exitCode === null) await once(launcher, 'exit')
    removeTree(folder)
  }
}

async function waitForEnd(path: string, crashCase: CrashCase): Promise<string | null> {
  const untilMs = Date.now() + timeoutMs
  for (;;) {
    await sleep(pollMs)
    const mismatch = await findMismatch(path, crashCase)
    if (mismatch === null) return null
    // Quarantine is final, so stop waiting.
    if (mismatch === quarantined || Date.now() > untilMs)
      return `${mismatch}; ${await diagnostics(path)}`
  }
}

/** Failure diagnostics: the journal tail, the launcher's slots and the daemon log. */
async function diagnostics(path: string): Promise<string> {
  const tail = (await readJournal(path)).slice(-20).map((line) => {
    if (line.tag === 'quarantine') return `quarantine ${line.why} ${line.code}`
    if (line.tag !== 'edge') return line.tag
    const { edge, state, turn, reason, deadline } = line
    const until = deadline === null ? '' : `until ${new Date(deadline).toISOString()}`
    const facts = [state, turn, reason ?? '', until].filter((text) => text !== '')
    return `${EDGES[edge as Edge]} (${facts.join(', ')})`
  })
  const view = await queryLauncher(path)
  const runs = JSON.stringify({ slots: view?.slots, starts: view?.daemonStarts })
  const log = await readFile(join(path, 'driver.log'), 'utf8').catch(() => '')
  const last = log.split('\n').slice(-40).join('\n')
  return `its journal ends with ${tail.join(', ')}; the launcher has ${runs}; it said\n${last}`
}

/** Describes how the home differs from the expected final state; null if it matches. */
async function findMismatch(
  path: string,
  { kills, end, to, varies }: CrashCase
): Promise<string | null> {
  const disk = realDisk()
  const lines = await readJournal(path)
  const isRejected = lines.some(
    (line) => line.tag === 'quarantine' && line.release === releases[to]
  )
  if (isRejected && end === to) return quarantined
  const died = (await disk.list(join(path, 'run'))).filter((name) => name.startsWith('crashed-'))
  if (varies !== true && died.length < kills.length)
    return `died ${died.length} of ${kills.length} times`
  const bytes = await disk.read(join(path, 'current'))
  const pointer: Pointer | null = bytes === null ? null : decodePointer(bytes)
  if (pointer?.release !== releases[end]) return `names ${pointer?.release.slice(0, 1) ?? 'none'}`
  if (pointer.phase !== 'committed') return 'is on trial'
  const last = lines.findLast(({ tag }) => tag === 'edge')
  if (last?.tag !== 'edge' || last.state !== 'idle') return `stands at ${last?.tag ?? 'nothing'}`
  if (!isRejected && end !== to) return 'is not quarantined'
  const view = await queryLauncher(path)
  const up = [view?.slots.a, view?.slots.b].filter((slot) => slot?.status === 'up')
  if (up.length !== 1 || up[0]?.release !== releases[end]) return `${up.length} processes`
  return up[0].gen === pointer.gen ? null : 'runs on the wrong state generation'
}

async function readJournal(path: string): Promise<readonly JournalLine[]> {
  const bytes = await realDisk().read(join(path, 'journal'))
  return bytes === null ? [] : decodeJournal(bytes).lines
}
