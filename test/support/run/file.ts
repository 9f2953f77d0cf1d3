import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { repoRoot } from '../paths.ts'
import { parseTap, type TestResult } from './tap.ts'

const entry = fileURLToPath(new URL('./child.js', import.meta.url))
/** Node cannot read a child's CPU time, so a shell reports it on descriptor 3. */
const timed = '"$@" 2>&1 3>&-; code=$?; times >&3; exit $code'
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

const running = new Set<ChildProcess>()

/** Runs one compiled test file in its own process. */
export async function runFile(file: string, limitMs: number, seed: number): Promise<Outcome> {
  const run = await execute([process.execPath, entry, file], limitMs, { TEST_SEED: `${seed}` })
  return { ...run, results: parseTap(run.output, run.crash) }
}

/** Runs `npm run lint`, which can fail the run but does not count as a passed test. */
export async function runLint(limitMs: number): Promise<Outcome> {
  const run = await execute(['npm', 'run', '--silent', 'lint'], limitMs)
  if (run.crash === null) return { ...run, results: [] }
  return { ...run, results: [{ name: 'npm run lint', status: 'failed', reason: run.crash }] }
}

async function execute(
  argv: readonly string[],
  limitMs: number,
  extraEnv: NodeJS.ProcessEnv = {}
): Promise<Execution> {
  const env = { ...process.env, ...extraEnv }
  // No test needs these certificates, and every Node process would parse them at start-up.
  delete env['NODE_EXTRA_CA_CERTS']
  const startedMs = performance.now()
  // A separate process group, so that the test's children can be killed with it.
  const child = spawn('/bin/sh', ['-c', timed, 'sh', ...argv], {
    cwd: repoRoot,
    env,
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore', 'pipe']
  })
  running.add(child)
  let [output, times] = ['', '']
  let timeout: string | null = null
  child.stdout?.setEncoding('utf8').on('data', (text: string) => (output += text))
  child.stdio[3]?.on('data', (data) => (times += String(data)))
  let timer = setTimeout(() => {
    timeout = `timed out after ${limitMs / 1_000} s`
    killGroup(child, 'SIGTERM')
  }, limitMs)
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

/** Kills every running test file and its children. */
export function killAll(): void {
  for (const child of running) killGroup(child, 'SIGKILL')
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
