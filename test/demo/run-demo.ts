import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import createTestnet from '@hyperswarm/testnet'
import { realDisk } from '../../lib/host/system/disk.ts'
import { stopAll } from './processes.ts'
import type { DemoReporter } from './reporter.ts'

/** A demo's temporary folder and private DHT. */
export interface DemoEnvironment {
  readonly root: string
  readonly bootstrap: string
}

/**
 * Runs a scenario in a temporary folder and private network, cleaning up even after Ctrl-C. Prints
 * the summary and returns the exit code.
 */
export async function runDemo(
  reporter: DemoReporter,
  { name, keep }: { readonly name: string; readonly keep: boolean },
  scenario: (environment: DemoEnvironment) => Promise<{
    readonly outcome: { readonly ok: boolean }
    readonly rows: (seconds: number) => readonly (readonly [string, string])[]
  }>
): Promise<number> {
  if (process.platform !== 'linux') {
    const message = 'the demo needs Linux, because it runs real nodes'
    const hint = 'simulate a rollout instead: npx ota-publish rehearse --nodes 20 --effect 404'
    process.stderr.write(`${name}: error: ${message}\n${name}: hint: ${hint}\n`)
    reporter.final({ ok: false, code: 'UNSUPPORTED', exit: 1, message, hint, seconds: 0 })
    return 1
  }
  const startMs = performance.now()
  const testnet = await createTestnet(6)
  const root = await mkdtemp(join(tmpdir(), `upswell-${name}-`))
  const clean = async (): Promise<void> => {
    await stopAll()
    await testnet.destroy()
    if (keep) process.stderr.write(`kept: ${root}\n`)
    // Unlike `rm`, this also removes the read-only release folders of an ordinary user.
    else await realDisk().remove(root)
  }
  let cleaning: Promise<void> | null = null
  const cleanOnce = (): Promise<void> => (cleaning ??= clean())
  for (const [signal, exit] of [
    ['SIGINT', 130],
    ['SIGTERM', 143]
  ] as const) {
    process.once(signal, () => void cleanOnce().finally(() => process.exit(exit)))
  }
  const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join(',')
  let result: Awaited<ReturnType<typeof scenario>> | null = null
  let failed: string | null = null
  try {
    result = await scenario({ root, bootstrap })
  } catch (error) {
    failed = error instanceof Error ? error.message : String(error)
  }
  // After a signal, the scenario fails because its processes have been stopped.
  if (cleaning !== null) failed = 'interrupted'
  await cleanOnce()
  const seconds = Math.round((performance.now() - startMs) / 1_000)
  if (result !== null) reporter.table(result.rows(seconds))
  if (failed !== null) process.stderr.write(`${name}: error: ${failed}\n`)
  const ok = result?.outcome.ok ?? false
  const exit = ok ? 0 : 1
  const code = ok ? null : 'INTERNAL'
  reporter.final({ ok, code, exit, message: failed, hint: null, ...result?.outcome, seconds })
  return exit
}
