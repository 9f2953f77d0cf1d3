/** The `ota-publish` commands of the main demo. */
import type { ChildProcess } from 'node:child_process'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { FleetSnapshot, RolloutSummary } from '../../lib/publisher/fleet/types.ts'
import { reservePort } from '../support/ports.ts'
import type { Ceremony } from './ceremony.ts'
import { environment, publish, start, tryPublish, type DemoSigner } from './processes.ts'
import type { Shipped } from './releases.ts'

const passphrase = ['--passphrase-fd', '3']

/** A release with both signatures, not published yet. */
export interface Signed {
  readonly label: string
  readonly files: readonly string[]
}

/** One signer drafts and signs the release, and a second checks and signs it. */
export async function signRelease(
  ceremony: Ceremony,
  { folder, label }: Shipped,
  nodes: number
): Promise<Signed> {
  const [request, signature] = [ceremony.file(`${label}.req`), ceremony.file(`${label}.sig`)]
  const plan = ['--plan', 'fast', '--nodes', String(nodes)]
  const draft = ['release', folder, ...plan, '--alone', ...passphrase, '-o', request]
  const { final, stderr } = await tryPublish(ceremony.publisher, draft)
  if (final?.code !== 'THRESHOLD_NOT_MET') throw new Error(final?.message ?? stderr)
  const sign = ['sign', request, '--build', folder, ...passphrase, '-o', signature]
  await publish(ceremony.person(1), sign)
  return { label, files: [request, signature] }
}

/** Waits until `seeds` nodes have a copy, and returns the release's id. */
export async function publishRelease(
  ceremony: Ceremony,
  { files }: Signed,
  seeds: number
): Promise<string> {
  const copies = seeds === 0 ? ['--alone'] : ['--seeds', String(seeds), '--timeout', '2m']
  const resume = ['release', ...files, ...copies, ...ceremony.network]
  return String((await publish(ceremony.publisher, resume)).data['release'])
}

/** Starts a command that runs until it is stopped. */
export function startCommand(
  ceremony: Ceremony,
  signer: DemoSigner,
  args: readonly [string, ...string[]]
): ChildProcess {
  return start('ota-publish', [...args, ...ceremony.network], {
    cwd: signer.home,
    logFile: join(signer.home, `${args[0]}.log`),
    env: environment(signer)
  })
}

/** Starts a dashboard in a home without keys, and returns its address. */
export async function startDashboard(ceremony: Ceremony, root: string): Promise<string> {
  const viewer = { home: join(root, 'viewer'), passphrase: '' }
  await mkdir(viewer.home)
  await publish(viewer, ['join', ceremony.join, '--bootstrap', 'none', '--host', '127.0.0.1'])
  const port = await reservePort()
  startCommand(ceremony, viewer, ['dashboard', '--listen', String(port)])
  return `http://127.0.0.1:${port}/`
}

/** The dashboard's view of the rollout; null until it has one. */
export async function readRollout(dashboard: string): Promise<RolloutSummary | null> {
  const response = await fetch(`${dashboard}api/fleet`).catch(() => null)
  // Cast: the dashboard comes from this build.
  return ((await response?.json()) as FleetSnapshot | undefined)?.rollouts[0] ?? null
}
