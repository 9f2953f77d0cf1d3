import { escapeText } from '../../../core/base/format-text.ts'
import { shellJoin, shellQuote } from '../../../core/base/shell.ts'
import { equal, toHex } from '../../../core/base/bytes.ts'
import { attempt, commandsForOthers, isOtaError, OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { draftControl } from '../../../publisher/drafts/control.ts'
import { draftName, readAnswers } from '../../../publisher/drafts/request.ts'
import { someOf, weakestQuorum, tally } from '../../../publisher/drafts/tally.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { resolveInHome } from '../../../publisher/home/release-argument.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { wroteMessage, writeRequest } from '../io.ts'
import { problemsOf, releaseState } from '../../../publisher/fleet/snapshot.ts'
import type { NodeList, RolloutSummary } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { recordFailures } from '../../../publisher/guards/failed-releases.ts'
import { coverageLine } from '../output/nodes.ts'
import { layoutOf, RolloutPrinter } from '../output/rollout-printer.ts'
import { fleetLines, type FleetView, type Row } from '../output/rollout-screen.ts'
import type { RolloutObserver, ChannelStatus } from '../../../publisher/fleet/rollout-observer.ts'
import {
  abortCommand,
  rolloutData,
  haltReason,
  approvalRows,
  rolloutDigest,
  freshnessData,
  freshnessLine,
  type HaltedRollout
} from '../output/rollout.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { trustFacts } from '../../../core/problems/facts.ts'

const POLL_MS = SECOND

/**
 * `watch`: shows each channel's rollout as a read-only peer. `--once` prints after the initial sync
 * or timeout and exits 0 regardless of state.
 */
export async function watch(context: CommandContext): Promise<CommandResult> {
  const { signal, flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  const printer = new StatusPrinter(context, home)
  const prompted = new Set<string>()
  const options = { ...(await online(context, home)), mayOpenStore: flags.has('once') }
  return await withObserver(context, options, async ({ observer, sync }) => {
    await sync('rollouts')
    const [name] = context.args
    const releaseId =
      name === undefined ? null : await resolveInHome(publisher, authority.trustState, name)
    do {
      const list = observer.nodes.read()
      const all = observer.poll(list)
      await recordFailures(publisher, authority.trustState, observer, all)
      const rows = all.filter(({ release }) => releaseId === null || equal(releaseId, release.id))
      if (rows.length === 0) {
        const known = authority.trustState.releases.find(
          ({ id }) => releaseId && equal(id, releaseId)
        )
        printer.noteOnce(
          known === undefined
            ? 'no release is admitted yet'
            : `${escapeText(known.body.label)} is not the current release: ${releaseState(observer, all, known)}`
        )
      }
      const data = printer.print(rows, observer, list)
      if (flags.has('once')) return { data }
      for (const row of rows) {
        if (row.state !== 'halted' || prompted.has(toHex(row.release.id))) continue
        prompted.add(toHex(row.release.id))
        // The question replaces the live view, and is about what that has shown.
        if (hasTerminal(context)) printer.end()
        await offerAbort(context, home, row)
      }
      await sleep(publisher.clock, POLL_MS, signal)
    } while (!signal.aborted)
    printer.end()
    return {}
  })
}

/** Prints the rollouts and the state of the beacons: once with `--once`, and else as they change. */
class StatusPrinter {
  readonly #context: CommandContext
  readonly #home: PublisherHome
  readonly #rollouts: RolloutPrinter
  #view: FleetView | null = null
  #digest: string | null = null
  #note = ''
  #freshness = ''

  constructor(context: CommandContext, home: PublisherHome) {
    this.#context = context
    this.#home = home
    this.#rollouts = new RolloutPrinter(context.out)
  }

  noteOnce(text: string): void {
    if (text !== this.#note) this.#context.out.note(text)
    this.#note = text
  }

  print(rows: readonly ChannelStatus[], observer: RolloutObserver, list: NodeList) {
    const { nodes: _, ...coverage } = list
    const context = this.#context
    const { out, flags } = context
    const { trustState } = this.#home.authority
    const problems = problemsOf(rows, trustFacts(trustState, list.atMs))
    const view = (this.#view = {
      ...list,
      problems,
      rollouts: rows.map(({ progress }) => progress)
    })
    const detailsOf = ({ channel }: RolloutSummary): readonly Row[] =>
      rows.flatMap((row) => (row.channel === channel ? approvalRows(context, row) : []))
    if (flags.has('once') && !out.options.json)
      out.print([...fleetLines(view, layoutOf(out), detailsOf), coverageLine(list)])
    else this.#rollouts.show(view, detailsOf)
    const digest = [list.peers > 0, ...rows.map((row) => rolloutDigest(context, row))].join()
    if (out.options.json && digest !== this.#digest) {
      for (const row of rows) out.result('rollout', rolloutData(row), null)
      out.result('coverage', coverage, null)
    }
    this.#digest = digest
    const beacons = observer.freshness()
    const summary = `${beacons.freshness.state} ${beacons.claim?.code ?? ''} ${beacons.claim?.by.join() ?? ''}`
    if (summary !== this.#freshness) {
      this.#freshness = summary
      const line = freshnessLine(beacons, trustState.trust?.body ?? null, list.atMs)
      out.result('freshness', freshnessData(beacons), line)
    }
    return {
      rollouts: rows.map(rolloutData),
      freshness: freshnessData(beacons),
      coverage,
      problems
    }
  }

  /** Leaves the last view on the terminal. */
  end(): void {
    if (this.#view !== null && this.#context.out.isLive) this.#rollouts.end(this.#view)
  }
}

function hasTerminal({ terminal, out }: CommandContext): boolean {
  return terminal.stdin.isTTY === true && !out.options.json
}

/**
 * On a terminal, offers to draft and sign an abort. Beyond a tenth of the fleet, only a quorum can
 * roll back a halted release.
 */
export async function offerAbort(
  context: CommandContext,
  { publisher, authority }: PublisherHome,
  row: HaltedRollout
): Promise<void> {
  if (!hasTerminal(context)) return
  const { out } = context
  const { trustState } = authority
  const { release } = row
  const subject = `release ${out.id(release.id)} "${escapeText(release.body.label)}"`
  out.note(`${subject} of ${release.body.channel} is ${haltReason(row)}`)
  if (!(await context.confirm('draft an abort and sign it?'))) {
    out.note(`later: ${abortCommand(row)}`)
    return
  }
  const draft = draftControl(trustState, release, {
    action: 'abort',
    reason: haltReason(row),
    floor: { tag: 'none' },
    stage: 0,
    lifts: [],
    inForce: [],
    exclude: [],
    nowMs: publisher.clock.wallMs()
  })
  const path = `abort-${out.id(release.id)}.req`
  const { canSignAlone, publishDecision } = await import('../publish-draft.ts')
  if (await canSignAlone(context, publisher, draft)) {
    const result = { tag: 'abort', data: {}, text: [] }
    const decision = { draft, file: path, subject: `the abort of ${subject}`, result }
    const decided = await attempt(() =>
      publishDecision(context, publisher, { ...decision, sync: 'synced' })
    )
    // Keep watching.
    if (decided.code !== undefined)
      out.warn(`${decided.message}; to try again: ${abortCommand(row)}`)
    return
  }
  await writeRequest(context, publisher, path, draft)
  out.note(wroteMessage(context, path))
  const files = await signLocally(context, path)
  out.result('abort', { release: release.id, control: draft.id, request: path, files }, null)
  const trust = authority.trustState.trust?.body ?? null
  const { own: entries } = await readAnswers(publisher, context.dryRun ? [] : files, draft, [])
  const quorum = weakestQuorum(tally(draft, entries, { trust }))
  if (quorum === null) throw new OtaError('TRUST_GAP', `${draftName(draft)} names an unknown trust`)
  const count = `${quorum.have} of ${quorum.need} signatures`
  const commit = `ota-publish commit ${shellQuote(path)} ${files.length === 0 ? 'SIG...' : shellJoin(files)}`
  if (quorum.have >= quorum.need) return out.note(`${count}; publish it with: ${commit}`)
  const others = someOf(quorum.need - quorum.have, quorum.asked)
  out.note(`${count}: send ${path} to ${others}`)
  out.note(
    `they run: ota-publish sign ${shellQuote(path)}; with their answers: ${commit}${files.length === 0 ? '' : ' SIG...'}`,
    ['sign']
  )
  out.note(`or collect them without files: ${abortCommand(row)} --ask`)
}

/** Returns the answer files written; none if the user cannot or does not sign. */
async function signLocally(context: CommandContext, path: string): Promise<readonly string[]> {
  const { signFile } = await import('./sign.ts')
  const signed = await attempt(() => signFile({ ...context, args: [path] }))
  if (!isOtaError(signed)) return signed.data.files
  // Keep watching; the request can still be sent to other signers.
  const text = signed.hint === null ? signed.message : `${signed.message}: ${signed.hint}`
  context.out.warn(text, commandsForOthers(signed))
  return []
}
