/** `env set`, `env import`, `env unset`, `env undo` and `env ls`. */
import { fromText } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { escapeText, formatTable, listFirst } from '../../../core/base/format-text.ts'
import { channelKeysOf } from '../../../core/records/authority/key-record.ts'
import { hash } from '../../../core/trust/hash.ts'
import type { BoxPair } from '../../../core/trust/private/box.ts'
import { countSigners, hasKey } from '../../../core/trust/state/quorum.ts'
import {
  changesByChannel,
  channelChanges,
  isConfirmation
} from '../../../core/trust/state/variable-changes.ts'
import { currentNames, judgedChanges, type FleetView } from '../../../core/variables/current.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { isUnsynced } from '../../../publisher/home/restored-home.ts'
import { readerPairOf, selectReaderKey } from '../../../publisher/keys/key-store.ts'
import { readKnownNodes } from '../../../publisher/members/known-nodes.ts'
import { readSeederRecord } from '../../../publisher/network/seeder-record.ts'
import { whyUnsynced } from '../../../publisher/network/sync-home.ts'
import {
  describeMissed,
  hasOtherSigners,
  type SyncResult
} from '../../../publisher/network/sync-need.ts'
import { checkChannel } from '../../../publisher/operations/channel-defaults.ts'
import { writeKeyRecord } from '../../../publisher/private/key-record.ts'
import { isPrivateNetwork, requireUsableRecord } from '../../../publisher/private/usable-record.ts'
import { warnOfExposure } from '../../../publisher/private/record-warnings.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { draftChange, type Assignment } from '../../../publisher/variables/draft-change.ts'
import { changeToUndo, previousValues } from '../../../publisher/variables/undo.ts'
import type { Output } from '../../shared/output.ts'
import { withKeyboard, type CommandContext, type CommandResult } from '../../shared/program.ts'
import { continueDraft } from '../cosigning/continue-draft.ts'
import { openHome } from '../home.ts'
import { readUserFile } from '../io.ts'
import { online } from '../network-options.ts'
import { openKeyEarly } from '../open-key.ts'
import { publishDecision } from '../publish-draft.ts'
import { withSyncedView } from '../synced-view.ts'
import {
  channelServers,
  fleetView,
  followChange,
  type ChannelServers,
  type FollowedChange
} from '../variables/follow-change.ts'
import { checkName, parseAssignments, readValue } from '../variables/read-assignments.ts'
import { describeChange, readerLines } from '../variables/review.ts'

const shownMax = 8

/** Returns those channels. */
function warnOfOtherChannels(
  out: Output,
  fleet: FleetView,
  channel: string,
  changed: readonly string[]
): readonly string[] {
  return [...changesByChannel(fleet.trustState).keys()].toSorted().filter((other) => {
    const names = currentNames(judgedChanges(fleet, other))
    const shared = other === channel ? [] : changed.filter((name) => names.has(name))
    if (shared.length === 0) return false
    const command =
      shared.length === 1 ? `ota-publish env set ${shared.join('')}` : 'ota-publish env import FILE'
    out.warnOnStderr(
      `channel ${other} keeps its own ${listFirst(shared, shownMax)}; to change it there too, run: ${command} --channel ${other}`
    )
    return true
  })
}

export async function setVariable(context: CommandContext): Promise<CommandResult> {
  const home = await openHome(context)
  const assignment = await readValue(context, home.publisher)
  return await change(await withKeyboard(context), home, [assignment])
}

export async function importVariables(context: CommandContext): Promise<CommandResult> {
  const home = await openHome(context)
  const [path = '-'] = context.args
  const bytes = await readUserFile(home.publisher, path)
  return await change(await withKeyboard(context), home, parseAssignments(context, bytes, path))
}

export async function unsetVariables(context: CommandContext): Promise<CommandResult> {
  const names = [...new Set(context.args.map(checkName))]
  return await change(
    context,
    await openHome(context),
    names.map((name) => ({ name, value: '', action: 'unset' }))
  )
}

export async function undoChange(context: CommandContext): Promise<CommandResult> {
  return await change(context, await openHome(context), 'undo')
}

export async function listVariables(context: CommandContext): Promise<CommandResult> {
  const { out } = context
  const home = await openHome(context)
  const channel = channelOf(context)
  const { fleet } = await consultFleet(context, home, channel)
  const changes = judgedChanges(fleet, channel)
  const trust = currentTrust(fleet.trustState).body
  const variables = [...currentNames(changes)].map(([name, { known, verdict }]) => ({
    name,
    change: known.id,
    setMs: known.body.head.issuedMs,
    signers: countSigners(trust, 'release', known).signers.map(({ label }) => label),
    state: verdict === 'passed' ? 'in force' : 'not confirmed yet'
  }))
  const last = changes.findLast(({ known }) => !isConfirmation(known))
  const failed = last?.verdict === 'failed' ? last.known.body.edits.map(({ name }) => name) : []
  if (failed.length > 0)
    out.warn(`the last change, of ${failed.join(', ')}, has failed and is not in force`)
  if (!channelChanges(fleet.trustState, channel).isComplete)
    out.warn(
      'a change is missing or has lost its quorum, so new nodes start no app; import all variables again'
    )
  const rows = variables.map(({ name, setMs, signers, state }) => [
    name,
    formatTime(setMs),
    signers.map(escapeText).join(', '),
    state
  ])
  const lines = [
    ...formatTable([['NAME', 'SET', 'BY', 'STATE'], ...rows]),
    ...readerLines(out, fleet.trustState, channel)
  ]
  return out.conclude(
    'env',
    { channel, variables, failed },
    rows.length === 0 ? `${channel} has no variables` : lines
  )
}

function channelOf({ flags }: CommandContext): string {
  return checkChannel(flags.text('channel') ?? 'stable')
}

async function change(
  context: CommandContext,
  home: PublisherHome,
  request: readonly Assignment[] | 'undo'
): Promise<CommandResult> {
  const { flags, out } = context
  const { publisher, authority } = home
  if (flags.has('wait') && flags.has('alone'))
    throw new OtaError('USAGE', '--wait and --alone are mutually exclusive')
  const channel = channelOf(context)
  const { fleet, servers, sync, hasSeeder, silence } = await consultFleet(context, home, channel)
  const hasReleases = authority.trustState.releases.some(({ body }) => body.channel === channel)
  if (flags.has('wait') && !hasReleases && servers === null) await refuseUnknownFleet(home, silence)
  if (!isPrivateNetwork(authority.trustState)) {
    throw new OtaError('USAGE', 'only a private network can keep variables secret', {
      hint: 'put values that anyone may read under "env" in ota.json; for secrets, run on each node: ota-node setup --env-file FILE'
    })
  }
  const { reader, assignments } = await resolveRequest(context, home, { fleet, channel }, request)
  const current = { ...fleet, trustState: authority.trustState }
  const fresh = draftChange(current, { channel, isForced: flags.has('force') }, assignments, reader)
  // Encryption differs in each run. The hash is keyed, so that the home cannot confirm a guessed value.
  const sealed = hash([fromText(JSON.stringify(assignments))], reader.secret)
  const draft = await continueDraft(context, home, fresh, { sealed })
  if (draft.body.tag !== 'variables')
    throw new OtaError('INTERNAL', 'expected a change of variables')
  const { variables } = draft.body
  const { data, lines } = describeChange(out, variables, authority.trustState)
  warnOfExposure(context, authority.trustState)
  const otherChannels = warnOfOtherChannels(out, current, channel, data.set)
  // Before the first release there may be no peer, and the change then travels with that release.
  const isEarly = !hasReleases && (servers === null || hasSeeder)
  const waits = flags.has('wait') && hasReleases && !context.dryRun
  let verdict: CommandResult | undefined
  const result = await publishDecision(context, publisher, {
    draft,
    file: `env-${channel}-${data.seq}.req`,
    subject: `change ${data.seq} of the variables of ${channel}`,
    result: {
      tag: 'env',
      data: { ...data, change: draft.id, older: servers?.older ?? [], otherChannels },
      text: [...lines, ...deliveryNotes(channel, servers, hasReleases)]
    },
    sync,
    staysOffline: isEarly,
    afterPublish: async (sign) => {
      if (waits) verdict = await waitForVerdict(context, { id: draft.id, channel, reader, sign })
    }
  })
  return verdict ?? result
}

/** Refuses what it can before it asks for a passphrase. */
async function resolveRequest(
  context: CommandContext,
  home: PublisherHome,
  { fleet, channel }: { readonly fleet: FleetView; readonly channel: string },
  request: readonly Assignment[] | 'undo'
): Promise<{ readonly reader: BoxPair; readonly assignments: readonly Assignment[] }> {
  if (request === 'undo') {
    const undone = changeToUndo(fleet, channel)
    const { seq, head } = undone.known.body
    context.out.note(`undoing change ${seq}, of ${formatTime(head.issuedMs)}`)
    const reader = await openReader(context, home)
    return { reader, assignments: previousValues(fleet, undone, reader) }
  }
  const names = currentNames(judgedChanges(fleet, channel))
  const unknown = request.filter(({ name, action }) => action === 'unset' && !names.has(name))
  if (unknown.length > 0)
    throw new OtaError(
      'NOTHING_TO_DO',
      `${channel} has no variable ${unknown.map(({ name }) => name).join(', ')}`
    )
  return { reader: await openReader(context, home), assignments: request }
}

async function waitForVerdict(
  context: CommandContext,
  followed: FollowedChange
): Promise<CommandResult> {
  const home = await online(context, await openHome(context))
  return await withObserver({ ...context, timeoutMs: null }, home, async (observation) => {
    observation.peer.proveReader(followed.reader)
    return await followChange(context, home, observation, followed)
  })
}

function deliveryNotes(
  channel: string,
  servers: ChannelServers | null,
  hasReleases: boolean
): string[] {
  const notes: string[] = []
  if (!hasReleases)
    notes.push(
      servers === null
        ? `  this home knows of no release on ${channel}; nodes get the change from "release" or "seed"`
        : `  nothing is released on ${channel} yet; its first release starts with it`
    )
  return notes
}

/** No release in this home is not the same as no release, if there are servers or other signers. */
async function refuseUnknownFleet(home: PublisherHome, cause: string): Promise<void> {
  const hasServers = (await readKnownNodes(home.publisher)).length > 0
  if (!hasServers && !(await hasOtherSigners(home))) return
  throw new OtaError('NO_PEERS', describeMissed(cause, { subject: 'variables' }), {
    hint: 'nothing was published; name a node with --peers, or leave out --wait'
  })
}

interface ConsultedFleet {
  readonly fleet: FleetView
  /** Null if no other machine was asked, or none answered. */
  readonly servers: ChannelServers | null
  readonly sync: SyncResult
  /** Why `servers` is null, if it is. */
  readonly silence: string
  /** Whether another command of this home is seeding. */
  readonly hasSeeder: boolean
}

async function consultFleet(
  context: CommandContext,
  home: PublisherHome,
  channel: string
): Promise<ConsultedFleet> {
  const { publisher, authority } = home
  const isOnline =
    context.flags.isGiven('wait') ||
    authority.trustState.releases.length > 0 ||
    (await isUnsynced(publisher, 'statements'))
  const request = { subject: 'variables', refuses: 'if-new', isOnline, needsFleet: true } as const
  // `--timeout` is for the verdict.
  return await withSyncedView({ ...context, timeoutMs: null }, home, request, async (view) => {
    const { result: sync, observer } = view
    const hasSeeder = (await readSeederRecord(publisher)) !== null
    // The home's own seeder answers whether or not it has a peer.
    const isHeard = sync === 'synced' && (!hasSeeder || observer.nodes.read().nodes.length > 0)
    const servers = isHeard ? channelServers(view, channel) : null
    const silence = sync === 'synced' ? 'no node answered' : whyUnsynced(view)
    return { fleet: fleetView(home, view), servers, sync, hasSeeder, silence }
  })
}

/** A record from before variables existed gets their keys now, if this signer may write one. */
async function openReader(
  context: CommandContext,
  { publisher, authority }: PublisherHome
): Promise<BoxPair> {
  const { flags } = context
  const trust = currentTrust(authority.trustState).body
  const record = requireUsableRecord(authority.trustState, 'variables')
  const wanted = { label: flags.text('key'), isExternal: flags.has('sign-with') }
  const key = await openKeyEarly(
    context,
    publisher,
    await selectReaderKey(publisher, trust, wanted)
  )
  if (channelKeysOf(record) === null && hasKey(trust, 'enrol', key.key) && !context.dryRun)
    await writeKeyRecord(publisher, authority, key, {})
  return await readerPairOf(trust, key)
}
