import type { Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { slipText, typedText } from '../../../base/typed.ts'
import { SECOND } from '../../../base/units.ts'
import type { Desk } from '../../../publish/desk.ts'
import { proposeRelease, waitsFor, type Proposal } from '../../../publish/drafts/propose.ts'
import { decodePackFile, knownFolder, readOtaJson, type PackFile } from '../../../publish/pack.ts'
import { highestSigned } from '../../../publish/papers/journal.ts'
import { requestOf } from '../../../publish/papers/request.ts'
import { checkParamsOnly } from '../../../publish/params.ts'
import { readSourceFile } from '../../../publish/source.ts'
import type { Floor } from '../../../records/authority/head.ts'
import type { Policy } from '../../../records/authority/policy.ts'
import type { Release } from '../../../records/authority/release.ts'
import { leastMs } from '../../../rollout/plan/policy.ts'
import { withFixes } from '../../../rollout/plan/presets.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { formatDuration } from '../../frame/units.ts'
import { needAuthority, releaseNamed } from '../belief.ts'
import { fleetSeen } from '../online/census.ts'
import { deskOf, writeLine, wrote } from '../desk.ts'
import { readPlan } from '../plan.ts'
import { headLine } from '../review/release.ts'
import { planLine, planWord } from '../show.ts'

/** A sequence number is a u32. */
const SEQ_MAX = 0xffff_ffff

/** `propose`: a release as a request: policy judged, plan compiled, next number taken. */
export async function propose(context: Context): Promise<Outcome> {
  const { out, flags } = context
  const desk = deskOf(context)
  const { believed } = await needAuthority(desk)
  const told = context.flags.count('nodes', 1, 100_000_000)
  const { nodes, doubt } =
    told === null ? await fleetSeen(desk, believed) : { nodes: told, doubt: null }
  const draft = proposeRelease(believed, await proposalOf(context, { desk, believed, nodes }))
  if (draft.body.tag !== 'release') throw new OtaError('INTERNAL', 'a proposal is a release')
  const { release } = draft.body
  await judgeParams(context, desk, believed, release)
  const path = flags.text('output') ?? `${release.channel}-${release.seq}.req`
  await writeLine(context, desk, { path, bytes: requestOf(draft) })
  const waits = waitsFor(believed, release)
  const data = {
    request: path,
    release: draft.id,
    channel: release.channel,
    epoch: release.epoch,
    seq: release.seq,
    label: release.label,
    census: nodes,
    plan: planWord(release.policy),
    leastMs: leastMs(release.policy),
    waitsFor: waits?.id ?? null
  }
  const before = waits === null ? '' : `the rollout of ${out.id(waits.id)} has ended`
  out.result('propose', data, [
    headLine(out, draft.id, release),
    planLine(release.policy),
    waits === null
      ? 'starts when it is committed'
      : `starts when ${before}, if it is still under way; --supersedes ends it`
  ])
  warnShortBakes(
    context,
    release.policy.plan.stages.map(({ bakeMs }) => bakeMs)
  )
  // a plan file may say itself for how many it is
  if (doubt !== null && release.policy.plan.nodes === nodes) out.warn(doubt)
  warnShortTime(context, release.policy, desk.clock.wallMs())
  out.note(`${wrote(context, path)}: signers review and sign it`)
  return { data }
}

/** Parameters are judged against the last release, whose code they are to run with. */
async function judgeParams(
  { out }: Context,
  desk: Desk,
  believed: Believed,
  release: Release
): Promise<void> {
  if (release.kind === 'params' && !(await checkParamsOnly(desk, believed, release))) {
    out.warn('the last release is not here to compare with: where code differs, nodes restart')
  }
}

async function proposalOf(
  context: Context,
  { desk, believed, nodes }: { desk: Desk; believed: Believed; nodes: number }
): Promise<Proposal> {
  const { flags, args } = context
  const plan = await readPlan(context, desk, nodes)
  const channel = flags.text('channel') ?? plan.channel ?? 'stable'
  const kind = flags.choice('kind', ['params', 'code', 'stateful']) ?? plan.kind
  if (kind === null) {
    throw new OtaError('USAGE', '--kind is missing', { hint: 'params, code or stateful' })
  }
  const supersedes = namedBy(believed, flags.text('supersedes') ?? plan.supersedes)
  const fixes = namedBy(believed, flags.text('fixes') ?? plan.fixes)
  if (supersedes !== null && fixes !== null) {
    throw new OtaError('USAGE', '--supersedes and --fixes exclude each other', {
      hint: '--fixes ends the other release too, and moves its nodes first'
    })
  }
  return {
    ...(await readPacks(desk, args)),
    channel,
    kind,
    label: flags.text('label'),
    notes: await readNotes(desk, flags.text('notes')),
    policy: fixes === null ? plan.policy : withFixes(plan.policy),
    supersedes,
    fixes,
    floor: floorOf(believed, flags.text('floor') ?? plan.floor),
    drawers: flags.text('draw')?.split(',') ?? [],
    seq: flags.count('seq', 1, SEQ_MAX),
    signed: await signedNumbers(desk, believed, channel),
    nowMs: desk.clock.wallMs()
  }
}

/** What keys here have signed, they sign no second time: the next numbers lie above. */
async function signedNumbers(
  desk: Desk,
  { network, trust }: Believed,
  channel: string
): Promise<Proposal['signed']> {
  const epoch = trust?.body.epoch ?? 1
  return {
    seq: (await highestSigned(desk, network, { tag: 'release', channel, epoch })) ?? 0,
    draw: (await highestSigned(desk, network, { tag: 'draw' })) ?? -1
  }
}

/** Pack files, and at most one source file among them. */
async function readPacks(
  desk: Desk,
  paths: readonly string[]
): Promise<Pick<Proposal, 'packs' | 'source'>> {
  let source: Proposal['source'] = null
  const packs: { file: PackFile; otaJson: Awaited<ReturnType<typeof readOtaJson>> }[] = []
  for (const path of paths) {
    const bytes = await desk.disk.read(path)
    if (bytes === null) throw new OtaError('USAGE', `there is no file ${path}`)
    const told = readSourceFile(bytes, path)
    if (told !== null && source !== null) {
      throw new OtaError('USAGE', `${path}: a release has one source`)
    }
    source ??= told
    if (told !== null) continue
    const file = decodePackFile(bytes, path)
    const folder = (await knownFolder(desk, file.artifact.treeDigest)) ?? file.folder
    packs.push({ file, otaJson: await readOtaJson(desk, folder) })
  }
  return { packs, source }
}

async function readNotes(desk: Desk, path: string | null): Promise<string> {
  if (path === null) return ''
  const bytes = await desk.disk.read(path)
  if (bytes === null) throw new OtaError('USAGE', `there is no file ${path}`)
  const text = typedText(bytes)
  if (typeof text === 'string') return text.normalize('NFC').trimEnd()
  throw new OtaError('USAGE', `${path}, ${slipText(text)}`, { hint: text.hint })
}

function namedBy(believed: Believed, word: string | null): Bytes | null {
  return word === null ? null : releaseNamed(believed, word)
}

/** `self`, or the id of a release below which no node may go. */
export function floorOf(believed: Believed, word: string | null): Floor {
  if (word === null) return { tag: 'none' }
  if (word === 'self') return { tag: 'self' }
  return { tag: 'release', id: releaseNamed(believed, word) }
}

/** An `end` that lies before the last stage can open leaves the fleet on two releases. */
function warnShortTime({ out }: Context, policy: Policy, nowMs: number): void {
  const { startAtMs, endAtMs } = policy.time
  if (endAtMs === 0 || endAtMs >= Math.max(nowMs, startAtMs) + leastMs(policy)) return
  out.warn(`nobody starts it after its end, and its stages take ${formatDuration(leastMs(policy))}`)
}

function warnShortBakes(context: Context, bakes: readonly number[]): void {
  const shortest = Math.min(...bakes)
  if (shortest >= 60 * SECOND) return
  context.out.warn(`bakes as short as ${formatDuration(shortest)} are for tests and demos`)
}
