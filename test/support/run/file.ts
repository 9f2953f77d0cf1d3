import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { repoRoot } from '../paths.ts'
import { nextFileMark, parseTap, type TestResult } from './tap.ts'

const entry = fileURLToPath(new URL('./child.js', import.meta.url))
/** Node cannot read a child's CPU time, so a shell reports it on descriptor 3. */
const timed = '"$@" 2>&1 3>&-; code=$?; times >&3; exit $code'
/** Linux may divide CPU time by session first, and each test process starts a session. */
const lowered = '{ echo 5 >/proc/self/autogroup; } 2>/dev/null; set -- nice -n 5 "$@"; '
/** A process with that priority may get a third of the CPU time of the others. */
const loweredSlowness = 3
/** How long to wait for output after exit; a leaked process may hold the pipe open for ever. */
const drainMs = 5_000

interface Execution {
  readonly output: string
  /** Null after exit code 0. */
  readonly crash: string | null
  readonly wallSeconds: number
  /** User and system time, including every descendant that its parent waited for. */
  readonly cpuSeconds: number
}

export interface Outcome extends Execution {
  readonly results: readonly TestResult[]
}

/** With the signal that stops each if this process exits. */
const running = new Map<ChildProcess, NodeJS.Signals>()

export interface Settings {
  readonly limitMs: number
  readonly seed?: number
  /** Leaves the processors to tests that have deadlines. */
  readonly isBackground?: boolean
  /** Prints the output as it arrives. */
  readonly echo?: boolean
}

/** Runs compiled test files in one process, and in another after each failure. */
export async function runFiles(files: readonly string[], settings: Settings): Promise<Outcome[]> {
  if (files.length === 0) return []
  const runs = splitByFile(await execute([process.execPath, entry, ...files], settings, 'SIGKILL'))
  const outcomes = runs.map((run) => ({ ...run, results: parseTap(run.output, run.crash) }))
  return [...outcomes, ...(await runFiles(files.slice(runs.length), settings))]
}

function splitByFile(run: Execution): Execution[] {
  const mark = new RegExp(`^${nextFileMark} (\\S+) (\\S+)$`, 'gm')
  const ends = [...run.output.matchAll(mark)].map(({ index, 1: wall, 2: cpu }) => ({
    index,
    wall: Number(wall),
    cpu: Number(cpu)
  }))
  ends.push({ index: run.output.length, wall: run.wallSeconds, cpu: run.cpuSeconds })
  return ends.map((end, position) => {
    const start = ends[position - 1] ?? { index: 0, wall: 0, cpu: 0 }
    return {
      output: run.output.slice(start.index, end.index).replace(mark, ''),
      crash: end === ends.at(-1) ? run.crash : null,
      wallSeconds: end.wall - start.wall,
      cpuSeconds: Math.max(0, end.cpu - start.cpu)
    }
  })
}

/** Runs a shell command as one test, which its exit code decides. */
export async function runCommand(
  name: string,
  command: string,
  settings: Settings
): Promise<Outcome> {
  const run = await execute(
    ['/bin/sh', '-c', `PATH="$PWD/node_modules/.bin:$PATH"; ${command}`],
    settings,
    // The command may be another runner, which must stop its own process groups.
    'SIGTERM'
  )
  const { crash: reason } = run
  const result: TestResult =
    reason === null ? { name, status: 'passed' } : { name, status: 'failed', reason }
  return { ...run, results: [result] }
}

async function execute(
  argv: readonly string[],
  { limitMs, seed = 1, isBackground = false, echo = false }: Settings,
  stopSignal: NodeJS.Signals
): Promise<Execution> {
  const slowness = isBackground ? loweredSlowness : 1
  const env: NodeJS.ProcessEnv = {
    ...process.env,
    TEST_SEED: `${seed}`,
    TEST_SLOWNESS: `${slowness}`
  }
  // No test needs these certificates, and every Node process would parse them at start-up.
  delete env['NODE_EXTRA_CA_CERTS']
  const startedMs = performance.now()
  // A separate process group, so that the test's children can be killed with it.
  const child = spawn('/bin/sh', ['-c', isBackground ? lowered + timed : timed, 'sh', ...argv], {
    cwd: repoRoot,
    env,
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore', 'pipe']
  })
  running.set(child, stopSignal)
  let [output, times] = ['', '']
  let timeout: string | null = null
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    output += text
    if (echo) process.stdout.write(text)
    // Each file of a batch gets the whole limit.
    if (text.includes(nextFileMark)) timer.refresh()
  })
  child.stdio[3]?.on('data', (data) => (times += String(data)))
  let timer = setTimeout(() => {
    timeout = `timed out after ${(slowness * limitMs) / 1_000} s`
    killGroup(child, 'SIGTERM')
  }, slowness * limitMs)
  child.once('exit', () => {
    clearTimeout(timer)
    // SIGTERM first: a leaked launcher then stops its daemon and apps, which have their own groups.
    killGroup(child, 'SIGTERM')
    timer = setTimeout(() => {
      killGroup(child, 'SIGKILL')
      child.stdout?.destroy()
    }, drainMs)
  })
  await once(child, 'close')
  clearTimeout(timer)
  running.delete(child)
  const exit = child.signalCode ?? `exit code ${child.exitCode}`
  const spans = [...times.matchAll(/(\d+)m([\d.]+)s/g)]
  return {
    output,
    crash: timeout ?? (child.exitCode === 0 ? null : exit),
    wallSeconds: (performance.now() - startedMs) / 1_000,
    cpuSeconds: spans.reduce((sum, [, m, s]) => sum + 60 * Number(m) + Number(s), 0)
  }
}

/** When this process exits or is told to stop, so do the running tests and their children. */
export function stopTestsOnExit(): void {
  process.on('exit', () => {
    for (const [child, signal] of running) killGroup(child, signal)
  })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))
}

function killGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return
  try {
    process.kill(-child.pid, signal)
  } catch (error) {
    // The group may already be empty.
    if (!(error instanceof Error && 'code' in error && error.code === 'ESRCH')) throw error
  }
}
