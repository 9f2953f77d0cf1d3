/** Validates a release proposal and turns it into a draft. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { planRules } from '../../core/evidence/modes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Floor } from '../../core/records/authority/common-fields.ts'
import {
  withReleaseCommand,
  withVerify,
  withWorkChecks,
  workChecksOf
} from '../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { Release, Source } from '../../core/records/authority/release.ts'
import {
  inServiceExtension,
  reportersExtension,
  requirementsExtension,
  type NamedOutcomes
} from '../../core/records/authority/release-extensions.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { countSigners, roleMembers } from '../../core/trust/state/quorum.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import { checkPolicy } from '../../core/rollout/plan/validate-policy.ts'
import { currentTrust, statementHead } from './control.ts'
import { withOldestVersion } from '../pack/older-nodes.ts'
import type { PackFile } from '../pack/pack.ts'
import { createDraft, type Draft } from './request.ts'
import { normalizeLine, normalizeNote } from '../../core/base/user-text.ts'
import { withAssetPrefetch } from '../pack/asset-rollout.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { dataFormatExtension, dataFormatOfRules } from '../../core/records/authority/data-format.ts'
import { findStoredRelease, storedReleases } from '../../core/trust/state/derive-state.ts'
import { retirementOf, type Retirement } from '../../core/records/authority/control.ts'
import { withoutRevision } from '../../core/base/version-order.ts'

/** Highest locally signed sequence number (0 if none) and draw number (-1 if none). */
export interface SignedNumbers {
  readonly seq: number
  readonly draw: number
}

export interface Proposal {
  readonly packs: readonly {
    readonly file: PackFile
    readonly otaJson: OtaJson
    /** Of a published tree, which has no folder. */
    readonly manifest?: Manifest
  }[]
  /** Source of the packs; null if it is not published. */
  readonly source: Source | null
  readonly channel: string
  readonly kind: Release['kind']
  /** Version string; null uses the version in `ota.json`. */
  readonly label: string | null
  readonly notes: string
  readonly policy: Policy
  /** The release that this one rolls back, by returning to earlier packs. */
  readonly rollsBack?: string
  readonly supersedes: Bytes | null
  readonly fixes: Bytes | null
  readonly floor: Floor
  readonly inService?: NamedOutcomes
  /** The nodes that a plan for one is meant for. Null or absent: any node. */
  readonly reporters?: readonly Bytes[] | null
  /** Labels of role `draw`. */
  readonly drawSigners: readonly string[]
  /** Null selects the next number not seen or signed locally. */
  readonly seq: number | null
  readonly signed: SignedNumbers
  readonly nowMs: number
}

/**
 * Drafts a release in the current epoch. Throws `POLICY_INVALID` with the path of a bad field,
 * and `USAGE` for inconsistent input.
 */
export function proposeRelease(trustState: TrustState, proposal: Proposal): Draft {
  const trust = currentTrust(trustState)
  const { packs, channel } = proposal
  const label = normalizeLine(proposal.label ?? packs[0]?.otaJson.version ?? '')
  checkOnePackPerPlatform(packs, proposal.source !== null)
  checkComponents(packs)
  refusePreRelease(channel, label)
  const otaJsons = packs.map(({ otaJson }) => otaJson)
  if (trust.body.membership !== 'enrolled') refuseStopLimit(otaJsons)
  const planned = withRequirements(withAssetPrefetch(planOf(proposal), otaJsons), otaJsons)
  const daemons = packs.flatMap(({ file }) => file.daemon ?? [])
  const policy = withOldestVersion(withDeclaredChecks(planned, trustState, proposal), daemons)
  checkPolicy(policy, proposal.kind)
  const drawSigners = drawSignerKeys(trustState, proposal.drawSigners)
  const { epoch } = trust.body
  const next = nextNumbers(trustState, { channel, epoch }, proposal.signed)
  const release: Release = {
    head: statementHead(trust, proposal.nowMs),
    channel,
    epoch,
    seq: requestedSeq(trustState, epoch, proposal) ?? next.seq,
    label,
    notes: normalizeNote(proposal.notes),
    kind: proposal.kind,
    supersedes: proposal.supersedes,
    fixes: proposal.fixes,
    floor: proposal.floor,
    drawSigners,
    drawNumber: drawSigners.length === 0 ? null : next.draw,
    artifacts: packs.map(({ file }) => file.artifact),
    source: proposal.source,
    policy,
    ext: [
      ...inServiceExtension(proposal.inService),
      ...reportersExtension(proposal.reporters),
      ...sharedDataFormat(otaJsons),
      ...programRequirements(otaJsons)
    ]
  }
  return createDraft(trustState.network, { tag: 'release', release })
}

/** Returns the release whose rollout must end before this one starts. */
export function precedingRollout(trustState: TrustState, release: Release): KnownRelease | null {
  if (release.supersedes !== null || release.fixes !== null) return null
  return admittedReleases(trustState, release.channel)[0] ?? null
}

/**
 * The lowest unused numbers. A corrected draft needs new ones, because a key never signs one twice.
 * Draw numbers are never reused in a network, even across channels.
 */
export function nextNumbers(
  trustState: TrustState,
  series: Pick<Release, 'channel' | 'epoch'>,
  signed: SignedNumbers
): SignedNumbers {
  return {
    seq: Math.max(highestSeq(trustState, series), signed.seq) + 1,
    draw: Math.max(nextDrawNumber(trustState), signed.draw + 1)
  }
}

export function nextDrawNumber(trustState: TrustState): number {
  const held = storedReleases(trustState).map(({ body }) => (body.drawNumber ?? -1) + 1)
  return Math.max(0, ...held, ...retirementsOf(trustState).map(({ nextDraw }) => nextDraw))
}

/** Those of former signers are left out, who could otherwise use up every number. */
function retirementsOf({ controls, trust }: TrustState): readonly Retirement[] {
  return controls
    .filter((control) => trust !== null && countSigners(trust.body, 'release', control).have > 0)
    .flatMap(({ body }) => retirementOf(body) ?? [])
}

function highestSeq(
  trustState: TrustState,
  { channel, epoch }: Pick<Release, 'channel' | 'epoch'>
): number {
  return [...storedReleases(trustState).map(({ body }) => body), ...retirementsOf(trustState)]
    .filter((known) => known.channel === channel && known.epoch === epoch)
    .reduce((highest, { seq }) => Math.max(highest, seq), 0)
}

function requestedSeq(
  trustState: TrustState,
  epoch: number,
  { channel, seq }: Proposal
): number | null {
  const seen = highestSeq(trustState, { channel, epoch })
  if (seq === null || seq > seen) return seq
  throw new OtaError('USAGE', `--seq ${seq}: ${channel} already has a release with seq ${seen}`, {
    hint: `use ${seen + 1}, or omit --seq`
  })
}

function drawSignerKeys(trustState: TrustState, labels: readonly string[]): readonly Bytes[] {
  const listed = roleMembers(currentTrust(trustState).body, 'draw')
  return labels.map((label) => {
    const member = listed.find((drawSigner) => drawSigner.label === label)
    if (member !== undefined) return member.key
    const known = listed.map((drawSigner) => drawSigner.label).join(', ')
    throw new OtaError('USAGE', `the trust lists no draw signer "${label}"`, {
      hint: known === '' ? 'it lists none' : `it lists ${known}`
    })
  })
}

/** Anyone can join an open network, so its nodes could never know their group and would wait. */
function refuseStopLimit(all: readonly OtaJson[]): void {
  if (all.every(({ handover }) => handover.maxUnavailable === undefined)) return
  throw new OtaError('USAGE', 'handover.maxUnavailable cannot be kept in an open network', {
    hint: 'remove it from ota.json, or use a network whose nodes join with an invite'
  })
}

/**
 * A rollback runs no release command: migration tools may refuse a database that is ahead. An
 * immediate one runs no `verify` command either, since an outage would then undo the rollback.
 */
function planOf({ policy, packs, rollsBack }: Proposal): Policy {
  const hasCommand =
    rollsBack === undefined && packs.some(({ otaJson }) => otaJson.release !== undefined)
  const ext = hasCommand ? withReleaseCommand(policy.ext) : policy.ext
  const verified = packs.filter(({ otaJson }) => otaJson.verify !== undefined)
  if (verified.length > 0 && verified.length < packs.length) {
    throw new OtaError('USAGE', 'only some of the packs have a verify command', {
      hint: 'set "verify" in every ota.json, or in none'
    })
  }
  const isVerified =
    verified.length > 0 && !(rollsBack !== undefined && planRules(policy).isImmediate)
  return { ...policy, ext: isVerified ? withVerify(ext) : ext }
}

function withDeclaredChecks(
  policy: Policy,
  trustState: TrustState,
  { packs, channel }: Proposal
): Policy {
  const hasTesters = currentTrust(trustState).body.membership === 'enrolled'
  const showsWork = ({ metrics, peerTest }: OtaJson): boolean =>
    (hasTesters && peerTest !== undefined) ||
    metrics?.read.some(({ bad }) => bad === 'down') === true
  if (!packs.every(({ otaJson }) => showsWork(otaJson))) return policy
  const [previous] = admittedReleases(trustState, channel)
  const isActive = previous !== undefined && workChecksOf(previous.body.policy) !== 'none'
  return { ...policy, ext: withWorkChecks(policy.ext, isActive) }
}

/** Copies requirements from `ota.json`, because nodes check them before downloading the tree. */
function withRequirements(policy: Policy, all: readonly OtaJson[]): Policy {
  const { requires } = policy.targeting
  const daemon = all[0]?.requires.daemon ?? ''
  const schemas = [...(all[0]?.state.from ?? [])]
  for (const otaJson of all) {
    if (otaJson.requires.daemon === daemon && otaJson.state.from.join() === schemas.join()) continue
    throw new OtaError('USAGE', 'the packs require different daemon versions or state schemas', {
      hint: 'use the same requires.daemon and state.from in every ota.json'
    })
  }
  if (requires.daemon !== '' && requires.daemon !== daemon) {
    const message = `requires.daemon: "${daemon}" in ota.json, "${requires.daemon}" in the policy`
    throw new OtaError('POLICY_INVALID', message)
  }
  const targeting = { ...policy.targeting, requires: { ...requires, daemon, schemas } }
  const approvals = all.every(isDataRelease) ? withoutShadows(policy.approvals) : policy.approvals
  return { ...policy, targeting, approvals, time: extendTimeouts(policy.time, all) }
}

/** Nodes read `ota.json` itself, so a release that only they would run states nothing. */
function programRequirements(all: readonly OtaJson[]): Release['ext'] {
  const isForPrograms = all.some((ota) => isDataRelease(ota) || 'installer' in ota.requires)
  return isForPrograms ? requirementsExtension(all.map(({ requires }) => requires)) : []
}

/** Empty if the packs number their data differently: each node then goes by its own `ota.json`. */
function sharedDataFormat(all: readonly OtaJson[]): Release['ext'] {
  const formats = new Set(all.map(({ state }) => JSON.stringify(dataFormatOfRules(state))))
  if (formats.size === 1) return dataFormatExtension(all[0]?.state)
  if (all.every(({ state }) => state.oneWay !== true)) return []
  throw new OtaError('USAGE', 'the packs differ in state.schema or state.oneWay', {
    hint: 'use the same in every ota.json'
  })
}

/** A rollout must not wait for the shadows of a release that has nothing to run. */
function withoutShadows(approvals: Policy['approvals']): Policy['approvals'] {
  if (approvals.shadow !== 'require') return { ...approvals, shadow: 'off' }
  throw new OtaError(
    'POLICY_INVALID',
    'the plan requires shadow runs, but this is a data release',
    {
      hint: 'set shadow.policy to "off" in the plan, and check the files with "validate" in ota.json'
    }
  )
}

/** Extends the policy's timeouts to cover those in `ota.json`. */
function extendTimeouts(time: Policy['time'], all: readonly OtaJson[]): Policy['time'] {
  const longest = (min: number, select: (ota: OtaJson) => number) =>
    Math.max(min, ...all.map(select))
  return {
    ...time,
    migrateMs: longest(
      time.migrateMs,
      ({ migrate, release }) => (migrate?.timeoutMs ?? 0) + (release?.timeoutMs ?? 0)
    ),
    startMs: longest(time.startMs, ({ startTimeoutMs, validate, activate, verify }) =>
      activate === undefined
        ? startTimeoutMs + (verify?.timeoutMs ?? 0)
        : (validate?.timeoutMs ?? 0) + activate.timeoutMs + startTimeoutMs
    ),
    shadowMs: longest(time.shadowMs, ({ shadow }) =>
      shadow.policy === 'off' ? 0 : shadow.windowMs
    )
  }
}

function checkOnePackPerPlatform(packs: Proposal['packs'], hasSource: boolean): void {
  if (packs.length === 0) {
    // Without a signed tree digest, nodes could not verify a build.
    throw new OtaError('USAGE', 'propose needs a pack file', {
      hint: hasSource
        ? 'a source file is not enough: also pass the pack file of its build'
        : 'create one: ota-publish pack DIR -o FILE'
    })
  }
  const seen = new Map<string, Bytes>()
  for (const { file } of packs) {
    const { component, platform, treeDigest } = file.artifact
    const target = `${component} ${platform}`
    const before = seen.get(target)
    if (before !== undefined) {
      const same = equal(before, treeDigest) ? 'the same tree twice' : 'two trees'
      throw new OtaError('USAGE', `${same} for ${platform}`, { hint: 'pass one pack per platform' })
    }
    seen.set(target, treeDigest)
  }
}

/** Nodes use all components of a release or none, so each platform must have them all. */
function checkComponents(packs: Proposal['packs']): void {
  const artifacts = packs.map(({ file }) => file.artifact)
  for (const { platform } of artifacts) {
    const { artifact, text, code } = selectArtifact(artifacts, platform)
    if (artifact === null && code !== null) throw new OtaError(code, text)
  }
}

/**
 * Guards against shipping a version such as `1.2.0-rc.1` to stable by mistake. In semver, `1.2.0-1` is
 * a pre-release too, and not a package's revision.
 */
export function refusePreRelease(channel: string, label: string, { isSemver = false } = {}): void {
  const version = isSemver ? label : withoutRevision(label)
  if (channel !== 'stable' || !/^\d+\.\d+\.\d+-/.test(version)) return
  throw new OtaError('USAGE', `"${label}" is a pre-release and not allowed on channel stable`, {
    hint: 'propose it on another channel, or set a different --label'
  })
}

/** Returns a stored release. Throws `USAGE` if it is unknown. */
export function requireRelease(trustState: TrustState, id: Bytes): KnownRelease {
  const release = findStoredRelease(trustState, id)
  if (release !== null) return release
  throw new OtaError('USAGE', `no release "${toShortZ32(id)}" is known`)
}
