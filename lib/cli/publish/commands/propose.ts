import type { Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { formatParseError, decodeUserText } from '../../../base/user-text.ts'
import { SECOND } from '../../../base/units.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { proposeRelease, precedingRollout, type Proposal } from '../../../publish/drafts/release.ts'
import { decodePackFile, packedFolder, readOtaJson, type PackFile } from '../../../publish/pack.ts'
import { highestSigned } from '../../../publish/keys/signing-journal.ts'
import { encodeDraftRequest } from '../../../publish/drafts/request.ts'
import { checkParamsOnly } from '../../../publish/params-review.ts'
import { readSourceFile } from '../../../publish/source-cache.ts'
import type { Floor } from '../../../records/authority/common-fields.ts'
import type { Policy } from '../../../records/authority/policy.ts'
import type { Release } from '../../../records/authority/release.ts'
import { minPlanDurationMs } from '../../../rollout/plan/validate-policy.ts'
import { withFixes } from '../../../rollout/plan/presets.ts'
import type { TrustState } from '../../../trust/state/trust-state.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { formatDuration } from '../../../base/quantities.ts'
import { requireAuthority, resolveRelease } from '../../../publish/trust-store.ts'
import { estimateFleetSize } from '../../../publish/fleet-size.ts'
import { createPublisherContext, writeLine, wroteMessage } from '../io.ts'
import { readPlan } from '../plan-option.ts'
import { headLine } from '../review/release.ts'
import { planLine, planSummary } from '../output/plan.ts'

/** A sequence number is a u32. */
const SEQ_MAX = 0xffff_ffff

/** `propose`: drafts a release and writes its signing request. */
export async function propose(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const publisher = createPublisherContext(context)
  const { trustState } = await requireAuthority(publisher)
  const parsed = context.flags.count('nodes', 1, 100_000_000)
  const { nodes, warning } =
    parsed === null
      ? await estimateFleetSize(publisher, trustState)
      : { nodes: parsed, warning: null }
  const draft = proposeRelease(
    trustState,
    await readProposal(context, { publisher, trustState, nodes })
  )
  if (draft.body.tag !== 'release') throw new OtaError('INTERNAL', 'expected a release draft')
  const { release } = draft.body
  await validateParams(context, publisher, trustState, release)
  const path = flags.text('output') ?? `${release.channel}-${release.seq}.req`
  await writeLine(context, publisher, { path, bytes: encodeDraftRequest(draft) })
  const preceding = precedingRollout(trustState, release)
  const data = {
    request: path,
    release: draft.id,
    channel: release.channel,
    epoch: release.epoch,
    seq: release.seq,
    label: release.label,
    census: nodes,
    plan: planSummary(release.policy),
    leastMs: minPlanDurationMs(release.policy),
    waitsFor: preceding?.id ?? null
  }
  const before = preceding === null ? '' : `the rollout of ${out.id(preceding.id)} has ended`
  out.result('propose', data, [
    headLine(out, draft.id, release),
    planLine(release.policy),
    preceding === null
      ? 'starts when it is committed'
      : `starts when ${before}, if it is still under way; --supersedes ends it`
  ])
  warnShortBakes(
    context,
    release.policy.plan.stages.map(({ bakeMs }) => bakeMs)
  )
  // A plan file may set its own fleet size.
  if (warning !== null && release.policy.plan.nodes === nodes) out.warn(warning)
  warnEarlyEnd(context, release.policy, publisher.clock.wallMs())
  out.note(`${wroteMessage(context, path)}: signers review and sign it`)
  return { data }
}

/** Checks that a `params` release has the previous release's code. */
async function validateParams(
  { out }: CommandContext,
  publisher: PublisherContext,
  trustState: TrustState,
  release: Release
): Promise<void> {
  if (release.kind === 'params' && !(await checkParamsOnly(publisher, trustState, release))) {
    out.warn('cannot compare: the last release is not available; nodes restart if code differs')
  }
}

async function readProposal(
  context: CommandContext,
  {
    publisher,
    trustState,
    nodes
  }: { publisher: PublisherContext; trustState: TrustState; nodes: number }
): Promise<Proposal> {
  const { flags, args } = context
  const plan = await readPlan(context, publisher, nodes)
  const channel = flags.text('channel') ?? plan.channel ?? 'stable'
  const kind = flags.choice('kind', ['params', 'code', 'stateful']) ?? plan.kind
  if (kind === null) {
    throw new OtaError('USAGE', '--kind is missing', { hint: 'params, code or stateful' })
  }
  const supersedes = resolveOptionalRelease(trustState, flags.text('supersedes') ?? plan.supersedes)
  const fixes = resolveOptionalRelease(trustState, flags.text('fixes') ?? plan.fixes)
  if (supersedes !== null && fixes !== null) {
    throw new OtaError('USAGE', '--supersedes and --fixes are mutually exclusive', {
      hint: '--fixes also ends the other rollout, and upgrades its nodes first'
    })
  }
  return {
    ...(await readPacks(publisher, args)),
    channel,
    kind,
    label: flags.text('label'),
    notes: await readNotes(publisher, flags.text('notes')),
    policy: fixes === null ? plan.policy : withFixes(plan.policy),
    supersedes,
    fixes,
    floor: parseFloor(trustState, flags.text('floor') ?? plan.floor),
    drawers: flags.text('draw')?.split(',') ?? [],
    seq: flags.count('seq', 1, SEQ_MAX),
    signed: await signedNumbers(publisher, trustState, channel),
    nowMs: publisher.clock.wallMs()
  }
}

/** Returns the highest locally signed numbers, which must not be reused. */
async function signedNumbers(
  publisher: PublisherContext,
  { network, trust }: TrustState,
  channel: string
): Promise<Proposal['signed']> {
  const epoch = trust?.body.epoch ?? 1
  return {
    seq: (await highestSigned(publisher, network, { tag: 'release', channel, epoch })) ?? 0,
    draw: (await highestSigned(publisher, network, { tag: 'draw' })) ?? -1
  }
}

/** Reads the pack files and at most one source file. */
async function readPacks(
  publisher: PublisherContext,
  paths: readonly string[]
): Promise<Pick<Proposal, 'packs' | 'source'>> {
  let source: Proposal['source'] = null
  const packs: { file: PackFile; otaJson: Awaited<ReturnType<typeof readOtaJson>> }[] = []
  for (const path of paths) {
    const bytes = await publisher.disk.read(path)
    if (bytes === null) throw new OtaError('USAGE', `file not found: ${path}`)
    const parsed = readSourceFile(bytes, path)
    if (parsed !== null && source !== null) {
      throw new OtaError('USAGE', `${path}: a release can have only one source`)
    }
    source ??= parsed
    if (parsed !== null) continue
    const file = decodePackFile(bytes, path)
    const folder = (await packedFolder(publisher, file.artifact.treeDigest)) ?? file.folder
    packs.push({ file, otaJson: await readOtaJson(publisher, folder) })
  }
  return { packs, source }
}

async function readNotes(publisher: PublisherContext, path: string | null): Promise<string> {
  if (path === null) return ''
  const bytes = await publisher.disk.read(path)
  if (bytes === null) throw new OtaError('USAGE', `file not found: ${path}`)
  const text = decodeUserText(bytes)
  if (typeof text === 'string') return text.normalize('NFC').trimEnd()
  throw new OtaError('USAGE', `${path}, ${formatParseError(text)}`, { hint: text.hint })
}

function resolveOptionalRelease(trustState: TrustState, arg: string | null): Bytes | null {
  return arg === null ? null : resolveRelease(trustState, arg)
}

/** Parses `--floor`: `self`, or the id of the oldest release that nodes may run. */
export function parseFloor(trustState: TrustState, arg: string | null): Floor {
  if (arg === null) return { tag: 'none' }
  if (arg === 'self') return { tag: 'self' }
  return { tag: 'release', id: resolveRelease(trustState, arg) }
}

/** Warns if the plan ends before its last stage can open, leaving the fleet on two releases. */
function warnEarlyEnd({ out }: CommandContext, policy: Policy, nowMs: number): void {
  const { startAtMs, endAtMs } = policy.time
  if (endAtMs === 0 || endAtMs >= Math.max(nowMs, startAtMs) + minPlanDurationMs(policy)) return
  out.warn(`the plan ends too early: its stages take ${formatDuration(minPlanDurationMs(policy))}`)
}

function warnShortBakes(context: CommandContext, bakes: readonly number[]): void {
  const shortest = Math.min(...bakes)
  if (shortest >= 60 * SECOND) return
  context.out.warn(`bakes as short as ${formatDuration(shortest)} are for tests and demos`)
}
