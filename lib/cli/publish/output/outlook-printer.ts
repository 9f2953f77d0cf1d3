/** Prints the outlook and the problems with which a publisher's status begins. */
import { formatTable } from '../../../core/base/format-text.ts'
import { isOtherChannel } from '../../../core/problems/name-nodes.ts'
import type { Problem } from '../../../core/problems/types.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { NodeList } from '../../../publisher/fleet/types.ts'
import { leadingRows, offeredBy, type ChannelOutlook } from '../../shared/outlook-rows.ts'
import type { Output } from '../../shared/output.ts'
import { ProblemPrinter } from './problem-printer.ts'

/** What a status begins with. */
export interface Lead {
  readonly problems: readonly Problem[]
  readonly rollouts: readonly ChannelOutlook[]
  readonly fleet: NodeList
}

/** Prints the problems, and with them the outlook of each rollout whenever its cause changes. */
export class OutlookPrinter {
  readonly #out: Output
  readonly #trustState: () => Pick<TrustState, 'releases'>
  readonly #problems: ProblemPrinter
  readonly #printed = new Map<string, string>()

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
    const news = rollouts.filter((one) => this.#printed.get(one.channel) !== identify(one))
    for (const one of news) this.#printed.set(one.channel, identify(one))
    const isCritical = problems.some(({ severity }) => severity === 'critical')
    if (isCritical) this.#problems.print(problems, fleet)
    if (!this.#out.options.json)
      this.#out.result('outlook', {}, this.lines({ problems: [], rollouts: news, fleet }))
    if (!isCritical) this.#problems.print(problems, fleet, offeredBy(rollouts, problems))
  }
}

function identify({ outlook }: ChannelOutlook): string {
  const [first] = outlook?.remedies ?? []
  return [outlook?.needsPerson, outlook?.cause, first?.kind].join()
}
