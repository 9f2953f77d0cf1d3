/**
 * Prepares the app's data (state) for a shadow, a test start of a new version in a sandbox (the jail). The
 * shadow gets an empty folder, a copy, or the live data mounted read-only.
 */
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { MIB } from '../../../core/base/units.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import { readOtaJson } from '../spec/runspec.ts'
import { onDisk } from '../../system/system-errors.ts'
import type { AppPaths } from '../home/home.ts'
import type { CommandResult } from '../../system/run-bounded.ts'
import { readInstallation } from '../spec/installation.ts'
import type { PreInstallOptions, SnapshotHookJob } from './options.ts'
import type { Jail } from '../../sandbox/jail/jail.ts'
import { nodeMounts } from '../../sandbox/jail/node-mounts.ts'
import { runJailSession } from '../../sandbox/jail/session.ts'
import { chownCopyForJail, planCopy } from '../snapshot/copy-state.ts'
import { takeSnapshot, type Snapshot } from '../snapshot/take-snapshot.ts'
import { interpretHookExit } from '../state/hook-verdict.ts'
import type { ShadowStateInfo } from './report.ts'
import type { StateMount } from './jail-layout.ts'

export interface PreparedState {
  readonly state: StateMount
  /** The folder to rehearse on; null if the state is not migrated. */
  readonly copy: string | null
  readonly facts: ShadowStateInfo
}

type StateResult =
  | ({ readonly tag: 'shown' } & PreparedState)
  | { readonly tag: 'unavailable'; readonly why: string }

interface ShadowStateRequest {
  readonly op: number
  readonly release: string
  readonly from: Pair | null
  /** Copy append-only state too, instead of mounting it read-only. */
  readonly writable?: boolean
}

const hookMs = 600_000

/** Prepares the state according to its class, or explains why that is impossible. */
export async function prepareShadowState(
  deps: PreInstallOptions,
  request: ShadowStateRequest
): Promise<StateResult> {
  const { disk, home } = deps
  const { op, from, release } = request
  const folder = home.snapshots(op)
  await disk.makeFolder(folder, 0o700)
  const app = deps.app()
  const after = await readOtaJson(disk, home.tree(release))
  if (from === null || after.state.class === 'none') return await emptyState(folder)
  const live = home.places(from.release, from.gen).state
  const { spec } = await readInstallation(deps, { release, gen: from.gen })
  const needsCopy = deps.sandboxOf(spec)?.needsCopy === true
  const isLive = after.state.class === 'append-only' && request.writable !== true && !needsCopy
  if (isLive) return await mountLive(live)
  // The running version defines how its state is copied.
  const asked = (await readOtaJson(disk, home.tree(from.release))).state.snapshot
  const into = join(folder, 'copy')
  const methods = needsCopy && ({ methods: ['reflink', 'copy'] } as const)
  const found = await (typeof asked === 'string'
    ? takeSnapshot(deps.clock, live, into, { asked, ...methods, app })
    : snapshotWithHook(deps, from, asked, join(into, 'state')))
  if (found.tag === 'unavailable') return found
  const { copy, consistency, ms } = found
  const { how, bytes, excluded, path, layer } = copy
  const facts = { how, consistency, bytes, ms, excluded }
  if (layer !== null) {
    const state = { tag: 'layer', layer: { lower: path, ...layer } } as const
    // Migrations and checks only read this folder.
    return { tag: 'shown', state, copy: path, facts }
  }
  // The jail user must own the copy, whatever the app user is.
  if (process.getuid?.() === 0) await chownCopyForJail(path, home)
  return { tag: 'shown', state: { tag: 'folder', path }, copy: path, facts }
}

/** A replicated store is mounted read-only, because a copy could fork it. */
async function mountLive(live: string): Promise<StateResult> {
  const { uid, gid } = await onDisk('stat', live, async () => await fs.lstat(live))
  if (uid === 0) {
    return {
      tag: 'unavailable',
      why: 'the append-only state belongs to root and is unreadable in the jail; set [app] user'
    }
  }
  const { bytes } = await planCopy(live)
  const facts = { how: 'live', consistency: null, bytes, ms: 0, excluded: [] } as const
  const state = { tag: 'live', path: live, owner: { uid, gid } } as const
  return { tag: 'shown', state, copy: null, facts }
}

async function emptyState(folder: string): Promise<StateResult> {
  const path = join(folder, 'empty')
  await onDisk('make folder', path, async () => await fs.mkdir(path, { recursive: true }))
  const facts = { how: 'none', consistency: null, bytes: 0, ms: 0, excluded: [] } as const
  return { tag: 'shown', state: { tag: 'folder', path }, copy: null, facts }
}

/**
 * Runs the running version's `state.snapshot` hook in a jail. It reads `OTA_STATE_DIR` and writes a
 * copy to `OTA_STATE_COPY`.
 */
async function snapshotWithHook(
  deps: PreInstallOptions,
  from: Pair,
  run: SnapshotHookJob['run'],
  path: string
): Promise<Snapshot> {
  const { clock, jail } = deps
  const start = clock.steadyMs()
  const done = (): { consistency: 'crash'; ms: number } => ({
    consistency: 'crash',
    ms: Math.round(clock.steadyMs() - start)
  })
  const unavailable = (why: string): Snapshot => ({ tag: 'unavailable', why, ...done() })
  const found = await jail()
  if (found.tag === 'none') return unavailable(`there is no jail for the hook: ${found.why}`)
  await onDisk('make folder', path, async () => await fs.mkdir(path, { recursive: true }))
  const app = await readInstallation(deps, from)
  const hook = { run, into: path, timeMs: hookMs }
  const running = deps.sandboxOf(app.spec)?.runSnapshotHook?.(app, hook)
  const result = await (running ?? runJailedSnapshot(found.jail, app.paths, hook))
  const verdict = interpretHookExit(result.end)
  if (verdict.tag !== 'done') {
    const output = result.output.trim().slice(-1_024)
    const text = verdict.tag === 'failed' ? verdict.text : verdict.tag
    return unavailable(`the snapshot hook failed: ${text} ${output}`.trim())
  }
  const { bytes, files, excluded, fault } = await planCopy(path)
  if (fault !== null) return unavailable(`the snapshot hook left an invalid copy: ${fault}`)
  const copy = { how: 'copy', bytes, files, excluded, path, layer: null } as const
  return { tag: 'copied', copy, ...done() }
}

async function runJailedSnapshot(
  jail: Jail,
  { tree, state: live }: AppPaths,
  { run, into }: SnapshotHookJob
): Promise<CommandResult> {
  const node = await nodeMounts()
  const { uid, gid } = await onDisk('stat', live, async () => await fs.lstat(live))
  const timeout = AbortSignal.timeout(hookMs)
  const end = await runJailSession(
    jail,
    {
      argv: run,
      cwd: '/app',
      readOnly: [{ path: tree, at: '/app' }, { path: live, at: '/state' }, ...node.places],
      writable: [{ path: into, at: '/copy' }],
      env: new Map([
        ['PATH', node.path],
        ['OTA_STATE_DIR', '/state'],
        ['OTA_STATE_COPY', '/copy']
      ]),
      tmpBytes: 64 * MIB,
      links: [],
      overlays: [],
      network: 'loopback',
      signal: timeout,
      // Only the state's owner can read it.
      ...(uid === 0 ? {} : { user: { uid, gid } })
    },
    { onBegin: () => undefined, onLine: () => undefined }
  )
  const how = { signal: null, timedOut: timeout.aborted, overflowed: false, hasResult: null }
  return { end: { ...how, exit: end.exit }, output: end.output }
}
