/** Prints the outlook and the problems with which a publisher's status begins. */
import { formatTable } from '../../../core/base/format-text.ts'
import { isOtherChannel } from '../../../core/problems/name-nodes.ts'
import type { Outlook, Problem } from '../../../core/problems/types.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { NodeList } from '../../../publisher/fleet/types.ts'
import { leadingRows, offeredBy, type ChannelOutlook } from '../../shared/outlook-rows.ts'
import type { Output } from '../../shared/output.ts'
import { ProblemPrinter } from './problem-printer.ts'
import { SECOND } from '../../../core/base/units.ts'

/** What a status begins with. */
export interface Lead {
  readonly problems: readonly Problem[]
  readonly rollouts: readonly ChannelOutlook[]
  readonly fleet: NodeList
}

/** During a rollback and its second attempt, what a rollout waits for changes every few seconds. */
const settledMs = 15 * SECOND

/** Prints the problems, and with them the outlook of each rollout whenever its cause changes. */
export class OutlookPrinter {
  readonly #out: Output
  readonly #trustState: () => Pick<TrustState, 'releases'>
  readonly #problems: ProblemPrinter
  /** By channel, the outlook that the log has, and since when the present one has been the same. */
  readonly #printed = new Map<string, Outlook | undefined>()
  readonly #present = new Map<string, { readonly id: string; readonly sinceMs: number }>()

  constructor(out: Output, trustState: () => Pick<TrustState, 'releases'>) {
    this.#out = out
    this.#trustState = trustState
    this.#problems = new ProblemPrinter(out, trustState)
  }

  /** The lines for a status that is redrawn in place. */
  lines({ problems, rollouts, fleet }: Lead): readonly string[] {
    const hasChannels = this.#trustState().releases.some(({ body }) => isOtherChannel(body.channel))
    const rows = leadingRows(problems, rollouts, { hasChannels, fleet })
    return formatTable(rows).map((line) => this.#out.completeHints(line))
  }

  /** With `--json`, an outlook is a field of its rollout. */
  print({ problems, rollouts, fleet }: Lead): void {
    const news = rollouts.filter((one) => this.#isNews(one, fleet.atMs))
    for (const one of news) this.#printed.set(one.channel, one.outlook)
    const isCritical = problems.some(({ severity }) => severity === 'critical')
    if (isCritical) this.#problems.print(problems, fleet)
    if (!this.#out.options.json)
      this.#out.result('outlook', {}, this.lines({ problems: [], rollouts: news, fleet }))
    if (!isCritical) this.#problems.print(problems, fleet, offeredBy(rollouts, problems))
  }

  /** One wait replaces another only once it has lasted. */
  #isNews({ channel, outlook }: ChannelOutlook, nowMs: number): boolean {
    const [id, printed, last] = [
      identify(outlook),
      this.#printed.get(channel),
      this.#present.get(channel)
    ]
    const sinceMs = last?.id === id ? last.sinceMs : nowMs
    this.#present.set(channel, { id, sinceMs })
    const isNextWait = outlook?.needsPerson === false && printed?.needsPerson === false
    return id !== identify(printed) && (!isNextWait || nowMs - sinceMs >= settledMs)
  }
}

function identify(outlook: Outlook | undefined): string {
  const [first] = outlook?.remedies ?? []
  return [outlook?.needsPerson, outlook?.cause, first?.kind].join()
}
