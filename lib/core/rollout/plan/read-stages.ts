import { MINUTE, PPM } from '../../base/units.ts'
import type { Policy } from '../../records/authority/policy.ts'
import {
  defaultPrefetchMs,
  smallPolicy,
  withFixStages,
  withQuotas,
  type StageDraft
} from './presets.ts'
import {
  oneOf,
  readCount,
  readDuration,
  readList,
  readShare,
  rejectField,
  rejectKeys,
  Section
} from './field-readers.ts'

/** Reads a policy file's stages: its own list, or the preset's with the file's overrides. */
export function readPlan(
  file: Section,
  base: Policy,
  options: { readonly nodes: number; readonly custom: boolean; readonly fixes: boolean }
): Policy {
  const { fixes } = options
  const listed = file.get<readonly unknown[]>('stages', [], readList)
  const custom = options.custom || listed.length > 0
  const prefetchMs =
    custom && !base.mode.urgent ? defaultPrefetchMs(options.nodes) : base.plan.prefetchMs
  const plan = {
    ...base.plan,
    holdBackPpm: file.get('holdBack', base.plan.holdBackPpm, readShare),
    jitter: file.get('jitter', base.plan.jitter, readJitter),
    prefetchMs: file.get('prefetch', prefetchMs, readDuration),
    fillWithinMs: file.get('fillWithin', base.plan.fillWithinMs, readDuration)
  }
  const bakes = file.get('bake', null, readBakes)
  if (base.plan.small && !custom) {
    if (bakes !== null) rejectField('bake', 'plan small has no bake time: set `gate.checkpoints`')
    return smallPolicy(base.plan.members, { ...base, plan })
  }
  const reporters = new Section(file.take('gate') ?? {}, 'gate')
  const maxTreated = reporters.get('treated', null, readCount)
  const maxControls = reporters.get('controls', null, readCount)
  const drafts: readonly StageDraft[] = custom
    ? listed.map((entry, i) => readStage(new Section(entry, `stages[${i}]`), options.nodes))
    : base.plan.stages
  if (drafts[0]?.approve === 1) {
    rejectField(
      'stages[0].approve',
      'signing the release approves its first stage: use `start` to delay it'
    )
  }
  const counted = drafts.map((draft, i) => ({
    ...draft,
    maxTreated: maxTreated ?? draft.maxTreated,
    maxControls: maxControls ?? draft.maxControls,
    bakeMs: (custom ? null : bakes?.[Math.min(i, bakes.length - 1)]) ?? draft.bakeMs
  }))
  const nodes = Math.max(1, options.nodes)
  const drafted =
    fixes && !counted.some(({ population }) => population === 1) ? withFixStages(counted) : counted
  const stages = withQuotas(drafted, nodes, plan.holdBackPpm)
  return { ...base, plan: { ...plan, nodes, small: false, members: 0, stages } }
}

/** A stage is sized by share or by node count. A count is converted to a share for signing. */
function readStage(entry: Section, nodes: number): StageDraft {
  const share = entry.get<number | null>('share', null, readShare)
  const count = entry.get<number | null>('count', null, readCount)
  if (share !== null && count !== null)
    rejectField(entry.path, 'needs exactly one of share and count')
  if (count !== null && (count < 1 || count > nodes)) {
    rejectField(entry.at('count'), `must be between 1 and the fleet size, ${nodes}`)
  }
  const stage = {
    population: 0,
    sharePpm: share ?? Math.ceil(((count ?? 0) * PPM) / nodes),
    bakeMs: entry.get('bake', 60 * MINUTE, readDuration),
    maxTreated: 200,
    maxControls: 600,
    approve: entry.get('approve', 0, readApprove)
  }
  rejectKeys(entry, {
    labels: 'nodes are assigned to stages by hash: use `selector` to target the release',
    rank: 'use plan `small` to upgrade in rank order',
    perMinute: 'use `rate.perMinute`, which applies to all stages',
    window: 'use `windows`, which applies to all stages'
  })
  entry.end()
  return stage
}

/** Reads the approval a stage needs before it opens. The trust defines the quorum. */
function readApprove(value: unknown, path: string): number {
  return ['none', 'quorum', 'manual'].indexOf(oneOf(['none', 'quorum', 'manual'])(value, path))
}

/** "bake/4" or "bake", in thousandths of the bake. */
function readJitter(value: unknown, path: string): number {
  const match = typeof value === 'string' ? /^bake(?:\/([1-9]\d{0,2}))?$/.exec(value) : null
  if (value === 0) return 0
  if (match === null) return rejectField(path, 'must be 0 or like "bake/4"')
  return Math.floor(1_000 / Number(match[1] ?? 1))
}

function readBakes(value: unknown, path: string): readonly number[] | null {
  const bakes = readList(value, path).map((bake, i) => readDuration(bake, `${path}[${i}]`))
  return bakes.length === 0 ? rejectField(path, 'must list at least one duration') : bakes
}
