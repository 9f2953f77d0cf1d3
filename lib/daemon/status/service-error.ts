/** Finds the failed connection that an app has recently printed, to name the cause of an outage. */
import { orNull } from '../../core/base/errors.ts'
import type { Clock } from '../../core/base/ports.ts'
import { KIB, MINUTE, SECOND } from '../../core/base/units.ts'
import {
  readLogTail,
  type LogMask,
  type TimedLine
} from '../../host/deploy/diagnostics/log-tail.ts'
import { serviceErrors } from '../../host/launcher/measure/missing-service.ts'

export interface ServiceError {
  /** Words from a fixed list, so that other nodes may see them. */
  readonly error: string
  /** The part of the app's line that has the error. Only the operator may see it. */
  readonly line: string
}

interface ServiceErrorDeps {
  readonly clock: Clock
  readonly home: string
  readonly mask: LogMask
  /** Whether the operator shares the app's output, and so also the port that it names. */
  readonly mayNamePort: () => boolean
}

const searchedBytes = 64 * KIB
const recentMs = MINUTE
const intervalMs = 5 * SECOND
const lineMax = 120
/** As in `127.0.0.1:5432`, `db:5432` or libpq's `port 5432`, but not in a time or a source location. */
const port = /^[^:]{0,80}?(?:(?<!\d\d):|\.\d{1,3}:|\bport )(\d{2,5})(?![\d:])/

/** The first pattern that matches any line wins, so that nodes agree on one of several wordings. */
export function findServiceError(
  lines: readonly Pick<TimedLine, 'text'>[],
  mayNamePort: boolean
): ServiceError | null {
  for (const pattern of serviceErrors) {
    const found = lines.flatMap(({ text }) => {
      const match = pattern.exec(text)
      return match === null ? [] : [{ text, match, port: portAfter(match) }]
    })
    const best = found.findLast((one) => one.port !== undefined) ?? found.at(-1)
    if (best === undefined) continue
    const [words] = best.match
    const error = mayNamePort && best.port !== undefined ? `${words}, port ${best.port}` : words
    return { error, line: excerpt(best.text, best.match.index) }
  }
  return null
}

function portAfter({ input, index, 0: words }: RegExpExecArray): string | undefined {
  return port.exec(input.slice(index + words.length))?.[1]
}

/** In a JSON line or a quoted message, that is the string with the error. */
function excerpt(text: string, index: number): string {
  const isJson = text.includes('{"') && text.trimEnd().endsWith('}')
  const isQuoted = isJson || text.slice(0, index).split('"').length % 2 === 0
  const quoted = isQuoted ? text.lastIndexOf('"', index) + 1 : 0
  const start = Math.max(quoted, index - lineMax / 2)
  const part = text.slice(start, start + lineMax)
  return (isQuoted ? part.replace(/(?:"|\\n).*/, '') : part).trim()
}

/** The returned function reads the log at most every few seconds, since a status is read often. */
export function createServiceErrorSearch({
  clock,
  home,
  mask,
  mayNamePort
}: ServiceErrorDeps): () => Promise<ServiceError | null> {
  let last: { readonly atMs: number; readonly result: Promise<ServiceError | null> } | null = null
  const search = async (): Promise<ServiceError | null> => {
    const { lines = [] } = (await orNull(() => readLogTail(home, null, searchedBytes, mask))) ?? {}
    const recent = lines.filter(({ atMs }) => clock.wallMs() - atMs < recentMs)
    return findServiceError(recent, mayNamePort())
  }
  return async () => {
    if (last === null || clock.steadyMs() - last.atMs >= intervalMs)
      last = { atMs: clock.steadyMs(), result: search() }
    return await last.result
  }
}
