/** Turns the nodes' status into one line per event. */
import type { VersionRates } from '../../lib/core/rollout/analysis/types.ts'
import type { Member } from './fleet.ts'

export const nodeName = (index: number): string => `web-${index + 1}`

export function attemptsOf(member: Member, release: string): number {
  return member.status?.attempts.find((attempt) => attempt.release === release)?.count ?? 0
}

/** What a node last did with a release. The text is the same for as long as that is true. */
export function lastEvent(member: Member, release: string, label: string): string | null {
  const { running, analysis } = member.status ?? {}
  const name = nodeName(member.index)
  const attempt = attemptsOf(member, release)
  const again = attempt > 1 ? `, attempt ${attempt}` : ''
  const own = analysis?.release === release && analysis.attempt === attempt ? analysis : null
  if (running?.release === release) {
    return own?.state === 'passed'
      ? `${name} measured ${label}: ${errors(own.new)} errors, ${errors(own.old)} before`
      : `${name} runs ${label}${again}`
  }
  if (own === null || own.signal === null) return null
  const finding =
    own.signal === 'errors' ? `${errors(own.new)} of requests failed` : `${own.signal} increased`
  return `${name} rolled back ${label}${again}: ${finding}`
}

function errors({ errorRate }: VersionRates): string {
  return `${Math.round(100 * (errorRate ?? 0))} %`
}
