import { unreachable } from '../../../core/base/assert.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { PPM } from '../../../core/base/units.ts'
import type { Tiers } from '../../../core/evidence/stage-plan.ts'
import type { Effect, ShadowFaults } from '../../../publisher/sim/failure-model.ts'
import type { Misreporting } from '../../../publisher/sim/false-reports.ts'
import type { Partition } from '../../../publisher/sim/options.ts'
import { isWorkloadName, workloads } from '../../../publisher/sim/workloads.ts'
import type { Flags } from '../../shared/flags.ts'
import { formatShare, parseDuration, parseShare } from '../../../core/base/quantities.ts'

/** Faults injected into a simulated fleet. */
export interface InjectedFaults {
  readonly effect: Effect
  readonly partition: Partition | null
  readonly offlinePpm: number
  readonly lie: Misreporting | null
  readonly tiers: Tiers
  readonly shadows: ShadowFaults | null
}

/** Parses the fault flags of `rehearse`. Throws `USAGE`. */
export function readFaults(flags: Flags): InjectedFaults {
  return {
    effect: parseEffect(flags.text('effect') ?? 'none'),
    partition: parsePartition(flags.text('partition')),
    offlinePpm: flags.share('offline') ?? 0,
    lie: parseMisreporting(flags.text('liars')),
    tiers: parseTiers(flags.text('tiers')),
    shadows: parseShadowFaults(flags.text('shadows'))
  }
}

export function describeFaults(faults: InjectedFaults): readonly string[] {
  const { effect, partition, offlinePpm, lie, tiers, shadows } = faults
  const parts = [`effect ${formatEffect(effect)}`]
  if (partition !== null) parts.push(`partition ${formatShare(partition.sharePpm)}`)
  if (offlinePpm > 0) parts.push(`offline ${formatShare(offlinePpm)}`)
  if (lie !== null) parts.push(`liars ${formatShare(lie.sharePpm)} ${lie.how}`)
  const [, normal, critical] = tiers
  if (normal + critical > 0) {
    parts.push(`normal ${formatShare(normal)}, critical ${formatShare(critical)}`)
  }
  if (shadows !== null) parts.push(`shadows ${formatShare(shadows.sharePpm)} ${shadows.how}`)
  return parts
}

/** Formats an effect in `--effect` syntax. */
export function formatEffect(effect: Effect): string {
  switch (effect.tag) {
    case 'none':
      return 'none'
    case 'crash':
      return `crash=${effect.times}x${effect.group === undefined ? '' : `@${effect.group}`}`
    case 'errors':
      return `errors=${effect.times}x`
    case 'latency':
      return `latency=+${effect.percent}%`
    case 'workload':
      return effect.name
    case 'restart':
      return `restart=+${effect.addPpm / 10_000}%`
    default:
      return unreachable(effect)
  }
}

/** Parses `none`, `crash=FACTOR`, `errors=FACTOR`, `latency=FACTOR|+PERCENT`, `restart=+SHARE` or a name. */
function parseEffect(arg: string): Effect {
  if (arg === 'none') return { tag: 'none' }
  if (isWorkloadName(arg)) return { tag: 'workload', name: arg }
  const [, factor, part] = /^crash=(\d+(?:\.\d+)?)x(?:@([1-8]))?$/.exec(arg) ?? []
  const times = Number(factor ?? NaN)
  if (times > 0 && times <= PPM) {
    return part === undefined
      ? { tag: 'crash', times }
      : { tag: 'crash', times, group: Number(part) }
  }
  const errors = Number(/^errors=(\d+(?:\.\d+)?)x$/.exec(arg)?.[1] ?? NaN)
  if (errors > 0 && errors <= PPM) return { tag: 'errors', times: errors }
  const [, increase, slowdown] = /^latency=(?:\+(\d+(?:\.\d+)?)%|(\d+(?:\.\d+)?)x)$/.exec(arg) ?? []
  const percent = Number(increase ?? Math.round(100 * (Number(slowdown) - 1)))
  if (percent > 0 && percent <= 10_000) return { tag: 'latency', percent }
  const added = /^restart=\+(.+)$/.exec(arg)?.[1]
  if (added !== undefined) return { tag: 'restart', addPpm: parseShare(added, '--effect') }
  const forms = 'none or a value like crash=5x, errors=5x, latency=3x, latency=+20% or restart=+1%'
  throw new OtaError('USAGE', `--effect must be ${forms}, got "${arg}"`, {
    hint: `or name a scenario: ${Object.keys(workloads).join(', ')}`
  })
}

function parsePartition(arg: string | null): Partition | null {
  if (arg === null) return null
  const [, share, from, time] = /^([^@]+)@(\w+)\+(\w+)$/.exec(arg) ?? []
  if (share === undefined || from === undefined || time === undefined) {
    throw new OtaError('USAGE', `--partition must look like 30%@2h+6h, got "${arg}"`)
  }
  const sharePpm = parseShare(share, '--partition')
  return {
    sharePpm,
    fromMs: parseDuration(from, '--partition'),
    forMs: parseDuration(time, '--partition')
  }
}

/** Parses the shares of normal and critical nodes, such as `30%,10%`. */
function parseTiers(arg: string | null): Tiers {
  const shares = (arg ?? '0,0').split(',').map((item) => parseShare(item, '--tiers'))
  const [normal = 0, critical = 0] = shares
  if (shares.length !== 2 || normal + critical > PPM) {
    throw new OtaError('USAGE', `--tiers must be two shares, normal and critical, got "${arg}"`, {
      hint: 'write them like 30%,10%'
    })
  }
  return [PPM - normal - critical, normal, critical]
}

const MISREPORTING_MODES = ['failed', 'ok', 'controls', 'silent', 'lost'] as const

function parseMisreporting(arg: string | null): Misreporting | null {
  if (arg === null) return null
  const [share = '', mode = 'failed'] = arg.split(':')
  const how = MISREPORTING_MODES.find((item) => item === mode)
  if (how === undefined) {
    throw new OtaError('USAGE', `--liars must be SHARE[:MODE], got "${arg}"`, {
      hint: `write it like 2%:${MISREPORTING_MODES.join(' or 2%:')}`
    })
  }
  return { sharePpm: parseShare(share, '--liars'), how }
}

function parseShadowFaults(arg: string | null): ShadowFaults | null {
  if (arg === null) return null
  const [share = '', mode = 'failed'] = arg.split(':')
  const how = (['failed', 'unable'] as const).find((item) => item === mode)
  if (how === undefined) {
    throw new OtaError('USAGE', `--shadows must be SHARE[:failed|unable], got "${arg}"`)
  }
  return { sharePpm: parseShare(share, '--shadows'), how }
}
