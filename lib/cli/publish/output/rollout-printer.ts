/** Follows rollouts: redrawn in place at a terminal, and else with one line for each change. */
import { escapeText } from '../../../core/base/format-text.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { problemId, type Problem } from '../../../core/problems/problem.ts'
import { distinctProblems } from '../../../publisher/dashboard/page/wording.ts'
import type { RolloutSummary } from '../../../publisher/fleet/types.ts'
import type { Output } from '../../shared/output.ts'
import { isAdvisedBy, outlookRows, problemRows } from '../../shared/problem-rows.ts'
import { coverageLine } from './nodes.ts'
import {
  closingLines,
  fleetLines,
  formatRows,
  progressText,
  rowOptions,
  styled,
  type FleetView,
  type Layout,
  type Row
} from './rollout-screen.ts'

type Details = (rollout: RolloutSummary) => readonly Row[]

/** Longer lines of a log are wrapped. */
const logColumns = 120
/** A wait or a gap in serving that is shorter than this, as in a handover, stays out of a log. */
const settledMs = 15 * SECOND
/** A problem that returns within this time, as in a second attempt, is still the same. */
const recurrenceMs = 2 * MINUTE
/** These are steps of one failure of a release on a node. */
const failureKinds = new Set<Problem['kind']>(['errors', 'doubt', 'regression', 'failed'])

/** The layout for lines that stay. `columns` applies unless they go to a terminal. */
export function layoutOf(out: Output, columns = Infinity): Layout {
  return {
    width: out.terminalSize?.columns ?? columns,
    height: Infinity,
    paint: (tone, text) => out.paint(tone, text),
    completeHints: (text) => out.completeHints(text)
  }
}

export class RolloutPrinter {
  readonly #out: Output
  /** By topic, the value that the log has, and the present one with its start. */
  readonly #topics = new Map<string, { logged: string; present: string; sinceMs: number }>()
  /** The problems that the log has, and when each was last listed. */
  readonly #problems = new Map<string, { readonly problem: Problem; readonly seenMs: number }>()

  constructor(out: Output) {
    this.#out = out
  }

  /** With `--json`, it prints only the list of problems, whenever that changes. */
  show(view: FleetView, detailsOf: Details): void {
    const out = this.#out
    const { problems, rollouts, atMs } = view
    if (out.options.json) {
      const ids = problems.map((one) => [problemId(one), one.severity, one.remedies[0]?.command])
      const hasNews = this.#newProblems(view).length > 0
      if (this.#isNews('problems', ids.join(), atMs) || hasNews)
        out.result('problems', { problems }, null)
    } else if (!this.#draw(view, detailsOf)) {
      const rows = [
        ...rollouts.flatMap((rollout) => this.#rolloutNews(view, rollout, detailsOf(rollout))),
        ...this.#problemNews(view),
        ...styled(
          outlookRows(
            rollouts.filter((one) => this.#hasNewOutlook(one, atMs)),
            rowOptions(view)
          )
        )
      ]
      if (rows.length > 0) out.print(formatRows(rows, layoutOf(out, logColumns)))
    }
  }

  /** Prints the summary that stays when the command has ended. */
  end(view: FleetView): void {
    this.#out.print(closingLines(view, layoutOf(this.#out, logColumns)))
  }

  #draw(view: FleetView, detailsOf: Details): boolean {
    const out = this.#out
    if (!out.isLive) return false
    const layout = { ...layoutOf(out), height: (out.terminalSize?.rows ?? 0) - 1, isLive: true }
    return out.status(fleetLines(view, layout, detailsOf, [['', coverageLine(view), 'muted']]))
  }

  /** Whether the topic has had a new value for `delayMs`. Its value at the start is the empty one. */
  #isNews(topic: string, value: string, nowMs: number, delayMs = 0): boolean {
    const last = this.#topics.get(topic) ?? { logged: '', present: '', sinceMs: nowMs }
    const sinceMs = last.present === value ? last.sinceMs : nowMs
    const isNews = value !== last.logged && nowMs - sinceMs >= delayMs
    this.#topics.set(topic, { logged: isNews ? value : last.logged, present: value, sinceMs })
    return isNews
  }

  /** A rollout in its usual course is news when it has reached another tenth of its nodes. */
  #rolloutNews(view: FleetView, rollout: RolloutSummary, details: readonly Row[]): Row[] {
    const { channel, release, headline, serving, running, nodes } = rollout
    const tenth = Math.ceil((10 * running) / Math.max(1, nodes))
    const isUsual = headline.tone === 'busy' && rollout.delay === undefined
    const last = this.#topics.get(`state ${channel}`)?.logged
    // A further attempt that fails is still part of the check which the log has announced.
    const isRetry =
      ['failing', 'halting'].includes(headline.state) && last === `${release} retrying`
    const state = isRetry ? last : `${release} ${isUsual ? tenth : headline.state}`
    const changes = [
      this.#isNews(`state ${channel}`, state, view.atMs),
      this.#isNews(
        `serving ${channel}`,
        `${Math.floor((10 * serving.serving) / Math.max(1, serving.nodes))}`,
        view.atMs,
        last === undefined ? 0 : settledMs
      )
    ]
    const group = rowOptions(view).hasChannels ? `channel ${channel}: ` : ''
    const text = [group + serving.text, headline.text, progressText(rollout)].filter(Boolean)
    return [
      ...(changes.includes(true) ? [['rollout', escapeText(text.join('; '))] as const] : []),
      ...details.filter(([label, detail], index) =>
        this.#isNews(`${channel} ${label} ${index}`, detail, view.atMs)
      )
    ]
  }

  /** The headline already tells of the plan's usual course, and of a failure that is being checked. */
  #hasNewOutlook({ channel, release, outlook }: RolloutSummary, nowMs: number): boolean {
    const { needsPerson = false, cause = 'nodes', remedies = [] } = outlook ?? {}
    const isUsual = cause === 'nodes' || cause === 'verdict'
    const value = isUsual ? '' : [release, needsPerson, cause, remedies[0]?.kind].join()
    const isNews = this.#isNews(`outlook ${channel}`, value, nowMs, needsPerson ? 0 : settledMs)
    return isNews && outlook !== undefined
  }

  #problemNews(view: FleetView): Row[] {
    const hadProblems = this.#problems.size > 0
    const news = this.#newProblems(view)
    if (hadProblems && this.#problems.size === 0)
      return [['problem', 'no problems are reported any more']]
    // A warning can wait for the summary.
    const isAdvised = (one: Problem): boolean =>
      one.severity !== 'critical' || isAdvisedBy(view.rollouts, one)
    return styled(problemRows(news, { ...rowOptions(view), isAdvised }))
  }

  /** A problem is news when it begins, becomes critical, or fails twice the share of requests. */
  #newProblems({ problems, nodes, atMs }: FleetView): readonly Problem[] {
    const news = distinctProblems(problems).filter((problem) => {
      const id = problemId({
        ...problem,
        ...(failureKinds.has(problem.kind) && { kind: 'failed' })
      })
      const logged = this.#problems.get(id)?.problem
      const isNews = logged === undefined || isWorse(problem, logged)
      this.#problems.set(id, { problem: isNews ? problem : logged, seenMs: atMs })
      return isNews
    })
    for (const [id, { problem, seenMs }] of this.#problems) {
      // The problem of a node that has gone silent may last.
      const node = nodes.find(({ key }) => key === problem.node?.key)
      const isSilent = node?.revoked !== true && ['offline', 'unknown'].includes(node?.state ?? '')
      if (!isSilent && atMs - seenMs >= recurrenceMs) this.#problems.delete(id)
    }
    return news
  }
}

/** A share of failed requests must also have grown by this much, so that noise near zero is no news. */
const notableShare = 0.05

function isWorse(problem: Problem, logged: Problem): boolean {
  if (problem.severity !== 'critical') return false
  const [before = 1, now = 0] = [logged, problem].map(({ figure }) =>
    figure?.unit === 'ratio' ? figure.value : undefined
  )
  return logged.severity !== 'critical' || now >= Math.max(2 * before, before + notableShare)
}
