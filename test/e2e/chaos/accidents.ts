/** Each accident, followed by the remedy that the manual gives for it, if any. */
import { lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import { FuzzRandom } from '../../security/fuzz/random.ts'
import { damage } from '../../support/daemon/damage/each-file.ts'
import type { ChaosNode } from './chaos-node.ts'
import type { Fleet } from './fleet.ts'
import { signalAll } from './machine.ts'
import { shuffle, type Accident, type AccidentKind } from './schedule.ts'

interface Context {
  readonly fleet: Fleet
  readonly node: ChaosNode
  readonly durationMs: number
  readonly random: FuzzRandom
  readonly log: (text: string) => void
}

const dayMs = 86_400_000
/** Everything that the recovery guide says a node repairs by itself. */
const repairable = [
  /^versions\/[^/]+\/./,
  /^versions\/[^/]+$/,
  /^journal/,
  /^current$/,
  /^trusted\//,
  /^(seen|evidence|digests|inc)$/,
  /^daemon\/keys\//,
  /^daemon\/(?!keys\/)/
]

const accidents: Record<AccidentKind, (context: Context) => Promise<void>> = {
  'kill-app': (context) => killProcess(context, ['a', 'b']),
  'kill-daemon': (context) => killProcess(context, ['daemon']),

  async 'kill-launcher'({ fleet, node, log }) {
    log(node.describe())
    node.killLauncher()
    await fleet.sleep(1_000)
    await node.start()
  },

  async 'kill-machine'({ fleet, node, durationMs, log }) {
    log(`for ${durationMs} ms; ${node.describe()}`)
    await node.killMachine()
    await fleet.sleep(durationMs)
    await node.start()
  },

  async 'kill-publisher'({ fleet, log }) {
    log('the command is repeated')
    await fleet.publisher.kill()
  },

  async partition({ fleet, node, durationMs, random, log }) {
    const others = [...fleet.nodes.filter((other) => other !== node), fleet.publisher]
    const side = [node, ...shuffle(others, random).slice(0, random.below(3))]
    const machines = side.map(({ machine }) => machine)
    log(`${machines.map(({ name }) => name).join()} for ${2 * durationMs} ms`)
    await fleet.network.partition(machines, () => fleet.sleep(2 * durationMs))
  },

  'clock-behind': (context) => shiftClock(context, -context.random.pick([0.01, 1, 400]) * dayMs),
  'clock-ahead': (context) => shiftClock(context, context.random.pick([0.01, 1, 400]) * dayMs),
  'clock-1970': (context) => shiftClock(context, 60_000 - Date.now()),

  async damage({ node, random, log }) {
    await node.killMachine()
    const files = readdirSync(node.home, { recursive: true, encoding: 'utf8' })
      .filter((name) => lstatSync(join(node.home, name)).isFile())
      .toSorted()
    for (const pattern of shuffle(repairable, random).slice(0, 2)) {
      const name = random.pick(files.filter((file) => pattern.test(file)))
      const kind = random.pick(['delete', 'empty', 'corrupt'] as const)
      log(`${node.name}: ${kind} ${name}`)
      damage(node.home, name, kind)
    }
    await node.start()
  },

  async clone({ fleet, node, log }) {
    const { node: clone, slot } = await fleet.createNode()
    log(`to ${clone.name}; ${node.describe()}`)
    await clone.restore(await node.archive('image'))
    fleet.clones.push(clone)
    await clone.start()
    await fleet.until('remedy', 'SLOT_CLASH on the clone and the original', () =>
      [node, clone].every(({ status }) => status?.cloned === true)
    )
    await clone.stop()
    await clone.command('reset-identity', '--slot', slot)
    await clone.start()
    clone.startWrites()
  },

  async move({ node, log }) {
    log(node.describe())
    await node.stop()
    await node.restore(await node.archive('moved'))
    await node.start()
  },

  async 'old-backup'({ node, log }) {
    const { backup } = node
    if (backup === null) throw new Error(`${node.name} has no backup`)
    log(node.describe())
    await node.stop()
    node.discarded.push({ from: backup.writes, to: node.writes })
    node.floor = 0
    await node.restore(backup)
    await node.start()
  },

  /** Keeps only what cannot be fetched again, and installs from a bundle without any peer. */
  async reinstall({ fleet, node, log }) {
    log(node.describe())
    const label = node.status?.running?.label ?? ''
    const bundle = node.machine.path('reinstall.bundle')
    await fleet.nodes.find((other) => other !== node)?.command('export', '-o', bundle)
    await node.stop()
    await node.restore(await node.archive('essential', ['state', 'ota-node.toml', 'daemon/keys']))
    await fleet.network.partition([node.machine], async () => {
      await node.command('import', bundle)
      await node.start()
      // It is not idle if it also tries to download a release that it does not know to be halted.
      await fleet.until('remedy', `${node.name} to install offline`, () => {
        const { running, app, state } = node.status ?? {}
        return running?.label === label && app?.health === 'well' && state !== 'trial'
      })
    })
  },

  async 'publisher-backup'({ fleet, log }) {
    log('restoring')
    fleet.publisher.restoreBackup()
    await Promise.resolve()
  },

  async 'publisher-empty'({ fleet, log }) {
    log('joining again')
    await fleet.publisher.loseHome()
  },

  async 'renew-trust'({ fleet, log }) {
    log('for a year')
    await fleet.publisher.renewTrust()
  }
}

export async function runAccident(
  fleet: Fleet,
  accident: Accident,
  node: ChaosNode
): Promise<void> {
  const { kind, durationMs, variant } = accident
  const log = (text: string): void => fleet.log(`  ${kind}: ${text}`)
  const random = new FuzzRandom(kind, variant)
  await node.exclusively(() => accidents[kind]({ fleet, node, durationMs, random, log }))
}

async function killProcess({ fleet, node, log }: Context, names: readonly string[]): Promise<void> {
  const find = (): number[] =>
    names.flatMap((name) => runningPid(join(node.home, 'run', 'pids'), name) ?? [])
  await fleet.until('convergence', `a process to kill on ${node.name}`, () => find().length > 0)
  log(node.describe())
  signalAll(find(), 'SIGKILL')
}

/** The clock jumps, either while the node runs or during a reboot, and is corrected later. */
async function shiftClock(context: Context, offsetMs: number): Promise<void> {
  const { fleet, node, durationMs, random, log } = context
  const reboots = random.chance(1, 2)
  const days = (offsetMs / dayMs).toFixed(2)
  log(`${days} days for ${2 * durationMs} ms${reboots ? ', by a reboot' : ''}; ${node.describe()}`)
  if (reboots) await node.killMachine()
  node.machine.setClockOffset(Math.round(offsetMs))
  if (reboots) await node.start()
  await fleet.sleep(2 * durationMs)
  node.machine.setClockOffset(0)
}
