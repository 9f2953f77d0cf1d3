import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { EDGES, type Edge } from '../../lib/cutover/edges/names.ts'
import { realDisk } from '../../lib/host/disk.ts'
import type { LauncherView } from '../../lib/host/launcher/config.ts'
import { socketPath } from '../../lib/host/launcher/socket-path.ts'
import { onLines, sendLine } from '../../lib/host/launcher/lines.ts'
import type { JournalLine } from '../../lib/records/journal-line.ts'
import { decodeJournal } from '../../lib/records/journal.ts'
import { decodePointer, type Pointer } from '../../lib/records/pointer.ts'
import { releases, type AppName } from '../host/conductor.ts'

/** An upgrade of real programs whose daemon is killed. */
export interface Deed {
  readonly from: AppName
  readonly to: AppName
  /** Edges after whose journal line it dies, as `OTA_CRASH_AFTER_EDGE` has them. */
  readonly kills: readonly string[]
  /** What serves in the end. */
  readonly end: AppName
  /** The new version is tried in a shadow first. */
  readonly looks?: boolean
  /** Which edges it passes depends on how fast things go here. */
  readonly varies?: boolean
}

const patienceMs = 150_000
const lookMs = 50
const quarantined = 'is in quarantine'

/** Runs it to its end; null: it ended as it must, else what was wrong. */
export async function killed(deed: Deed): Promise<string | null> {
  const folder = await mkdtemp(join(tmpdir(), 'upswell-crash-'))
  const path = join(folder, 'home')
  await mkdir(path, { mode: 0o700 })
  const driver = fileURLToPath(new URL('./driver.js', import.meta.url))
  const shadow = deed.looks === true ? ['look'] : []
  const daemon = [process.execPath, driver, path, process.cwd(), deed.from, deed.to, ...shadow]
  const launch = fileURLToPath(new URL('../host/launch.js', import.meta.url))
  const launcher = spawn(process.execPath, [launch, path, ...daemon], {
    stdio: 'ignore',
    env: { ...process.env, OTA_CRASH_AFTER_EDGE: deed.kills.join(',') }
  })
  try {
    return await settled(path, deed)
  } finally {
    launcher.kill('SIGTERM')
    if (launcher.exitCode === null) await once(launcher, 'exit')
    await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

async function settled(path: string, deed: Deed): Promise<string | null> {
  const untilMs = Date.now() + patienceMs
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, lookMs))
    const what = await standing(path, deed)
    if (what === null) return null
    // From there no more deaths come, and nothing else.
    if (what === quarantined || Date.now() > untilMs) return `${what}; ${await evidence(path)}`
  }
}

/** For whoever reads why a test failed: what was journaled, what runs, what the machine said. */
async function evidence(path: string): Promise<string> {
  const said = (await linesOf(path)).slice(-20).map((line) => {
    if (line.tag === 'quarantine') return `quarantine ${line.why} ${line.code}`
    if (line.tag !== 'edge') return line.tag
    const { edge, state, turn, reason, deadline } = line
    const until = deadline === null ? '' : `until ${new Date(deadline).toISOString()}`
    const facts = [state, turn, reason ?? '', until].filter((text) => text !== '')
    return `${EDGES[edge as Edge]} (${facts.join(', ')})`
  })
  const view = await look(path)
  const runs = JSON.stringify({ slots: view?.slots, starts: view?.daemonStarts })
  const log = await readFile(join(path, 'driver.log'), 'utf8').catch(() => '')
  const last = log.split('\n').slice(-40).join('\n')
  return `its journal ends with ${said.join(', ')}; the launcher has ${runs}; it said\n${last}`
}

/** What is not as it must be in the end. */
async function standing(path: string, { kills, end, to, varies }: Deed): Promise<string | null> {
  const disk = realDisk()
  const lines = await linesOf(path)
  const isLeft = lines.some((line) => line.tag === 'quarantine' && line.release === releases[to])
  if (isLeft && end === to) return quarantined
  const died = (await disk.list(join(path, 'run'))).filter((name) => name.startsWith('crashed-'))
  if (varies !== true && died.length < kills.length)
    return `died ${died.length} of ${kills.length} times`
  const bytes = await disk.read(join(path, 'current'))
  const pointer: Pointer | null = bytes === null ? null : decodePointer(bytes)
  if (pointer?.release !== releases[end]) return `names ${pointer?.release.slice(0, 1) ?? 'none'}`
  if (pointer.phase !== 'committed') return 'is on trial'
  const last = lines.findLast(({ tag }) => tag === 'edge')
  if (last?.tag !== 'edge' || last.state !== 'idle') return `stands at ${last?.tag ?? 'nothing'}`
  if (!isLeft && end !== to) return 'is in no quarantine'
  const view = await look(path)
  const up = [view?.slots.a, view?.slots.b].filter((slot) => slot?.status === 'up')
  if (up.length !== 1 || up[0]?.release !== releases[end]) return `${up.length} processes`
  return up[0].gen === pointer.gen ? null : 'runs on other state than it names'
}

async function linesOf(path: string): Promise<readonly JournalLine[]> {
  const bytes = await realDisk().read(join(path, 'journal'))
  return bytes === null ? [] : decodeJournal(bytes).lines
}

async function look(path: string): Promise<LauncherView | null> {
  return await new Promise((resolve) => {
    const socket = connect(socketPath(join(path, 'run'), 'launcher.sock'))
    socket.on('error', () => resolve(null))
    socket.on('connect', () => sendLine(socket, { id: 1, do: 'list' }))
    onLines(socket, (value) => {
      socket.destroy()
      // The launcher is our own program.
      resolve(value as unknown as LauncherView)
    })
  })
}
