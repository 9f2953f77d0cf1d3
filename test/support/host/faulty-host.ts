/** Upgrades a small app on a host that the test can damage and repair. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { TestContext } from 'brittle'
import { failureRows } from '../../../lib/cli/node/views/why.ts'
import type { CutoverState } from '../../../lib/core/cutover/state.ts'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { inlineOtaJson } from './shadow-fixture.ts'
import { TestDaemon } from './test-daemon.ts'
import { launchedHome } from './test-host.ts'

const [old, next] = ['i'.repeat(52), 'j'.repeat(52)]

export const shell = (script: string) => ['sh', '-c', script]
export const idle = 'exec sleep 600'
export const aliveFor = (alive: number) => ({ probe: { alive }, interval: 0.2 })

const base = {
  start: shell(idle),
  listen: [{ name: 'http', default: '127.0.0.1:0' }],
  // A failing release must exit, and be seen to, before it counts as healthy.
  health: aliveFor(8),
  handover: { class: 'overlap', proxy: 'bytes', linger: 0, warm: 0, observe: 1 },
  shadow: { policy: 'off', window: 1 },
  network: { policy: 'off' }
}

export interface Upgrade {
  /** Changes to the `ota.json` of the new release, and of the old one. */
  readonly ota: object
  readonly oldOta?: object
  /** Executable files of the new release. */
  readonly files?: Readonly<Record<string, string>>
  readonly local?: Partial<LocalApp>
  /** Called with the empty home. */
  readonly onHome?: (path: string) => void
  /** Called once the old release runs. */
  readonly onInstalled?: () => void
}

export function writeScript(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text, { mode: 0o755 })
}

/** Attempts the upgrade once. `blame` is its quarantine, such as `host port`, or `none`. */
export async function attemptUpgrade(t: TestContext, upgrade: Upgrade) {
  const lay = async (release: string, ota: object = {}, files: Upgrade['files'] = {}) => {
    const folder = await t.tmp()
    writeFileSync(join(folder, 'ota.json'), inlineOtaJson({ ...base, ...ota }))
    for (const [name, text] of Object.entries(files)) writeScript(join(folder, name), text)
    return [release, { folder, kind: 'code' }] as const
  }
  const laid = new Map([
    await lay(old, { health: aliveFor(0.1), ...upgrade.oldOta }),
    await lay(next, upgrade.ota, upgrade.files)
  ])
  const path = await launchedHome(t, upgrade.onHome)
  const options = { laid, local: { ...noLocalApp, ...upgrade.local } }
  let daemon = await TestDaemon.open(path, options)
  t.teardown(async () => await daemon.close(), { order: 1 })
  const install = async (release: string): Promise<string> => {
    const opsBefore = daemon.state?.lastOp ?? 0
    const isOver = ({ op, lastOp }: CutoverState) => lastOp > opsBefore && op === null
    await daemon.until(({ slots }) => slots.a === null || slots.b === null)
    daemon.dispatch({ tag: 'set-target', release, kind: 'code' })
    await daemon.until((state) => isOver(state) || state.op?.state === 'waiting')
    daemon.dispatch({ tag: 'upgrade', release, ground: 'turn' })
    const { quarantine } = await daemon.until(isOver)
    const entry = quarantine.find(({ active }) => active)
    return entry === undefined ? 'none' : `${entry.why} ${entry.code}`
  }
  await install(old)
  upgrade.onInstalled?.()
  const blame = await install(next)
  return {
    blame,
    /** The failure as `status` and `why` show it. */
    shown: failureRows(daemon.deployer.failures.all)
      .map(([, text]) => text)
      .join('\n'),
    restartDaemon: async (): Promise<void> => {
      await daemon.close()
      daemon = await TestDaemon.open(path, options)
    },
    /** Waits for the node to lift the quarantine by itself, and returns the next attempt's blame. */
    retry: async (): Promise<string> => {
      await daemon.until(({ quarantine }) => quarantine.every(({ active }) => !active))
      return await install(next)
    }
  }
}

/** Expects a host fault that is shown with its remedy, and a successful retry after `repair`. */
export async function expectHostFault(
  t: TestContext,
  upgrade: Upgrade,
  expected: { readonly reason: string; readonly text: string; readonly repair: () => unknown }
): Promise<void> {
  const { blame, shown, retry } = await attemptUpgrade(t, upgrade)
  t.is(blame, `host ${expected.reason}`, expected.text)
  const line = /^host fault: (.*)\nremedy: ./m.exec(shown)?.[1]
  if (line?.includes(expected.text) !== true) return t.fail(shown)
  await expected.repair()
  t.is(await retry(), 'none', `repaired: ${expected.text}`)
}
