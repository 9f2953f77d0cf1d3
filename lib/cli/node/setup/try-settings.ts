/** Keeps a changed setting only if the node starts with it, listens, and still reaches its peers. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCode, isOtaError, orNull, OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { describePart } from '../../../core/problems/node.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import { queryStatus } from '../../../daemon/systemd/readiness.ts'
import { isActive } from '../../../daemon/systemd/service-manager.ts'
import { readConfig } from '../../../host/config/read-config.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import type { CommandContext } from '../../shared/program.ts'
import { replaceDaemon, type SettingsChange } from './apply-settings.ts'
import { restartUnit } from './install-unit.ts'
import { modifiedMs, type HomePlan } from './prepare-home.ts'
import { waitForDaemon } from './wait-for-app.ts'

const pollMs = 250
const listenMs = 20 * SECOND
/** Covers a lookup in the public DHT. */
const reconnectMs = 45 * SECOND
/** A mirror is first read two seconds after the start. */
const mirrorMs = 5 * SECOND
const portHint = 'choose a port that no other program uses; see them with: ss -tulpn'

/** A service as it was before `setup` changed its files. */
export interface Baseline {
  readonly config: NodeConfig | null
  readonly hadPeers: boolean
}

export async function readBaseline(plan: HomePlan): Promise<Baseline> {
  const status = await queryStatus(plan.home)
  return { config: await orNull(() => configOf(plan)), hadPeers: (status?.peers ?? 0) > 0 }
}

/** For a new service, which has no settings to go back to. Throws if a port of the flags is taken. */
export async function requireFreePorts({ flags }: CommandContext): Promise<void> {
  const host = flags.text('host') ?? undefined
  for (const part of ['tcp', 'udp'] as const) {
    const number = Number(flags.text(part === 'tcp' ? 'tcp' : 'port'))
    if (!(number > 0)) continue
    const socket =
      part === 'tcp'
        ? createServer().listen({ host, port: number })
        : createSocket(host?.includes(':') === true ? 'udp6' : 'udp4').bind(number, host)
    const code = await once(socket, 'listening').then(() => null, errorCode)
    await new Promise((resolve) => void socket.close(() => resolve(null)))
    if (code !== 'EADDRINUSE') continue
    const hint = `nothing was changed; ${portHint}`
    throw new OtaError('CONFIG_INVALID', `the node ${describePart({ part, number, code })}`, {
      hint
    })
  }
}

/** Runs `apply`, which gives the service its new files. Undoes them and throws if they fail. */
export async function trySettings(
  context: CommandContext,
  change: SettingsChange & { readonly baseline: Baseline | null },
  apply: () => Promise<void>
): Promise<void> {
  const { plan, revert, baseline } = change
  if (revert === null || baseline === null) return await apply()
  try {
    await apply()
    await checkNetwork(context, change, baseline)
  } catch (cause) {
    // A setting that fails the app has been undone already.
    if (!isOtaError(cause) || ['HEALTH_FAILED', 'TIMEOUT'].includes(cause.code)) throw cause
    await revert()
    const hasOldLauncher = modifiedMs(join(plan.home, 'run', 'launch.json')) < change.sinceMs
    const mayReload = hasOldLauncher && (await isActive(change.unit))
    await orNull(() => (mayReload ? replaceDaemon : restartUnit)(context, change))
    const hint = ['the previous settings were put back', cause.hint].filter(Boolean).join('; ')
    throw new OtaError(cause.code, cause.message, { hint, cause })
  }
}

async function checkNetwork(
  context: CommandContext,
  change: SettingsChange,
  { config: old, hadPeers }: Baseline
): Promise<void> {
  const { swarm, mirrors } = await configOf(change.plan)
  const differs = (...keys: readonly (keyof typeof swarm)[]): boolean =>
    keys.some((key) => String(swarm[key]) !== String(old?.swarm[key]))
  const reaches = async (ms: number, holds: (status: NodeStatus) => boolean): Promise<boolean> => {
    const untilMs = performance.now() + ms
    while (!holds(await waitForDaemon(context, change))) {
      if (performance.now() > untilMs) return false
      context.out.progress('trying the network settings', '')
      await sleep(pollMs, undefined, { signal: context.signal })
    }
    return true
  }
  await waitForDaemon(context, change)
  if (differs('host', 'port', 'tcp') && !(await reaches(listenMs, listensAs(swarm, old?.swarm)))) {
    const hint = 'use an address of this machine'
    throw new OtaError('CONFIG_INVALID', `the node cannot listen on ${swarm.host ?? '*'}`, { hint })
  }
  if (context.flags.has('no-wait')) return
  const mayBeCutOff = hadPeers && differs('host', 'bootstrap', 'peers', 'proxy', 'noProxy')
  if (mayBeCutOff && !(await reaches(reconnectMs, ({ peers }) => peers > 0))) {
    throw new OtaError('NO_PEERS', 'with these settings the node has lost all its peers', {
      hint: 'to keep them anyway, pass --no-wait'
    })
  }
  // A mirror may be filled later, so its failure is only a warning, which the caller prints.
  if (String(mirrors.urls) !== String(old?.mirrors.urls))
    await reaches(mirrorMs, ({ faults }) => faults?.parts !== undefined)
}

/** Returns a test of whether the node has bound its ports. It throws if a new one is taken. */
function listensAs(
  { port, tcp }: NodeConfig['swarm'],
  old: NodeConfig['swarm'] | undefined
): (status: NodeStatus) => boolean {
  return (status) => {
    const faults = (status.faults?.parts ?? []).filter(
      ({ part }) => part === 'tcp' || part === 'udp'
    )
    const fresh = faults.find(
      ({ part, number }) => number !== (part === 'tcp' ? old?.tcp : old?.port)
    )
    if (fresh !== undefined)
      throw new OtaError('CONFIG_INVALID', `the node ${describePart(fresh)}`, { hint: portHint })
    const isKnown = (part: string): boolean => faults.some((fault) => fault.part === part)
    const hasUdp = status.address?.includes(port === 0 ? '#' : `:${port}#`) === true
    return (hasUdp || isKnown('udp')) && (tcp === 0 || Boolean(status.tcp) || isKnown('tcp'))
  }
}

async function configOf({ file }: HomePlan): Promise<NodeConfig> {
  return (await readConfig({ file, named: false, env: {}, flags: { app: { envFile: null } } }))
    .config
}
