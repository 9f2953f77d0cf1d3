import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { toText, type Bytes } from '../../../core/base/bytes.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { GIB, MIB } from '../../../core/base/units.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import type { CommandResult } from '../../system/run-bounded.ts'
import { onDisk } from '../../system/system-errors.ts'
import { runJailed, type Jail } from '../../sandbox/jail/jail.ts'
import type { JailLimits, Mount } from '../../sandbox/jail/job.ts'
import { nodeMounts } from '../../sandbox/jail/node-mounts.ts'
import { interpretHookExit, type HookVerdict } from './hook-verdict.ts'
import { guardDisk, type DiskSpace } from './disk-guard.ts'
import type { Installation } from '../spec/installation.ts'

/** One run of a release's migration or check hook. */
export interface HookJob {
  readonly hook: Hook
  /** The release that the hook belongs to. */
  readonly app: Installation
  /** Read-only and writable folders, keyed by the variable that holds their path. */
  readonly reads: Readonly<Record<string, string>>
  readonly writes: Readonly<Record<string, string>>
  /** More variables. */
  readonly env: Readonly<Record<string, string>>
  /** Whether the hook must write a file at `OTA_RESULT`. */
  readonly requiresResult: boolean
  /** A temporary folder for this run. */
  readonly scratch: string
  readonly signal?: AbortSignal | undefined
}

export interface HookOutcome {
  readonly verdict: HookVerdict
  readonly result: Bytes | null
  readonly exitCode?: number | null
  /** The end of its output. */
  readonly output: string
  readonly space: DiskSpace
}

/** Runs the `migrate` and `check` hooks of one kind of release. */
export interface HookSandbox {
  readonly runHook: (clock: Clock, jail: Jail, job: HookJob) => Promise<HookOutcome>
}

const RESULT_BYTES = MIB
const OUTPUT_BYTES = MIB
/** Even an idle Node needs hundreds of MB of address space. */
const MIN_MEMORY = GIB
const PROCESSES = 256

const hookEnv = {
  TMPDIR: '/tmp',
  LANG: 'C.UTF-8',
  TZ: 'UTC',
  OTA_PROTO: '1',
  OTA_RESULT: '/result/result.json'
}

const outOfSpace: HookVerdict = {
  tag: 'failed',
  number: null,
  text: 'killed for lack of disk space'
}

/**
 * Runs a hook (a release's command that migrates or checks its data) in the jail, a sandbox without a
 * network. The release's files and the old data are read-only. Mount points are the same on every host, so
 * the output cannot depend on them.
 */
export async function runHook(clock: Clock, jail: Jail, job: HookJob): Promise<HookOutcome> {
  const names = { ...pathVariables(job.reads), ...pathVariables(job.writes) }
  const node = await nodeMounts()
  return await superviseHook(clock, job, async ({ result, env, signal }) => {
    const end = await runJailed(jail, {
      argv: job.hook.run,
      cwd: '/app',
      readOnly: [{ path: job.app.paths.tree, at: '/app' }, ...toMounts(job.reads), ...node.places],
      writable: [...toMounts(job.writes), result],
      env: new Map(Object.entries({ PATH: node.path, HOME: '/tmp', ...env, ...names })),
      limits: hookLimits(job),
      opensOutput: true,
      signal
    })
    return { end: { ...end, hasResult: null }, output: toText(end.output) }
  })
}

/** What a sandbox provides to every hook. */
export interface HookRun {
  /** The folder for its result. */
  readonly result: Mount
  readonly env: Readonly<Record<string, string>>
  readonly signal: AbortSignal
}

/** Watches the disk while `start` runs a hook, and collects its result. */
export async function superviseHook(
  clock: Clock,
  job: HookJob,
  start: (run: HookRun) => Promise<CommandResult>
): Promise<HookOutcome> {
  const path = join(job.scratch, 'result')
  await onDisk('make folder', path, async () => {
    await fs.rm(path, { recursive: true, force: true })
    await fs.mkdir(path, { mode: 0o700 })
  })
  const env = { ...hookEnv, ...job.env }
  const folder = Object.values(job.writes)[0] ?? path
  try {
    const { result: ran, space } = await guardDisk(
      clock,
      { folder, limit: job.app.spec.limits.disk, signal: job.signal },
      async (signal) => await start({ result: { path, at: '/result' }, env, signal })
    )
    if (ran === null) return { verdict: outOfSpace, result: null, output: '', space }
    const result = job.requiresResult ? await readResult(join(path, 'result.json')) : null
    const hasResult = job.requiresResult ? result !== null : null
    const verdict = interpretHookExit({ ...ran.end, hasResult })
    const output = ran.output.split('\n').slice(-20).join('\n').slice(-2_048)
    return { verdict, result, exitCode: ran.end.exit, output, space }
  } finally {
    await fs.rm(path, { recursive: true, force: true })
  }
}

/** Null unless it is a regular file within the size limit. */
async function readResult(path: string): Promise<Bytes | null> {
  const found = await fs.lstat(path).catch(() => null)
  if (found === null || !found.isFile() || found.size > RESULT_BYTES) return null
  return await onDisk('read', path, async () => new Uint8Array(await fs.readFile(path)))
}

function pathVariables(
  folders: Readonly<Record<string, string>>
): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.keys(folders).map((name) => [name, mountPoint(name)]))
}

function toMounts(folders: Readonly<Record<string, string>>): readonly Mount[] {
  return Object.entries(folders).map(([name, path]) => ({ path, at: mountPoint(name) }))
}

/** `OTA_STATE_OLD` is mounted at `/state/old`. */
function mountPoint(name: string): string {
  return `/${name.toLowerCase().replace(/^ota_/, '').replaceAll('_', '/')}`
}

export function hookLimits({ hook, app }: HookJob): JailLimits {
  const { limits } = app.spec
  return {
    timeMs: hook.timeoutMs,
    memoryBytes: Math.max(limits.memory ?? 2 * GIB, MIN_MEMORY),
    tmpBytes: 64 * MIB,
    fileBytes: limits.disk ?? 1_024 * GIB,
    outputBytes: OUTPUT_BYTES,
    processes: limits.pids ?? PROCESSES
  }
}
