/** Stores, reads and formats the report of a shadow, which is a test start of a new version in a sandbox. */
import * as json from '../../../core/records/json-format.ts'
import { basename, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { MIB } from '../../../core/base/units.ts'
import { formatDestination } from '../../sandbox/egress/destination.ts'
import { assert } from '../../../core/base/assert.ts'

/** The result of a release's shadow, kept until that version is removed. */
export type ShadowReport = json.Infer<typeof reportFormat>
/** `off`: not wanted; `unavailable`: skipped or inconclusive. Neither is a pass. */
export type ShadowAnswer = ShadowReport['shadow']
/** How the state of a shadow was made. */
export type ShadowStateInfo = NonNullable<ShadowReport['state']>

const bytesMax = 512 * 1_024
const outputMax = 4_096

function reportPath(home: string, release: string): string {
  return join(home, 'daemon', 'shadow', `${release}.json`)
}

/** Replaces the release's previous report. */
export async function saveShadowReport(
  disk: Disk,
  home: string,
  report: ShadowReport
): Promise<void> {
  await disk.makeFolder(join(home, 'daemon', 'shadow'), 0o700)
  const short = json.validate(reportFormat, { ...report, output: report.output.slice(-outputMax) })
  assert(short !== null, 'a report has its format')
  await disk.writeDurable(reportPath(home, report.release), fromText(`${JSON.stringify(short)}\n`))
}

/** A release's latest shadow report; null if missing or invalid. */
export async function readShadowReport(
  disk: Disk,
  home: string,
  release: string
): Promise<ShadowReport | null> {
  const path = reportPath(home, release)
  const found = await disk.stat(path)
  if (found?.type !== 'file' || found.size > bytesMax) return null
  const bytes = await disk.read(path)
  // Reports are only a cache, so an invalid one counts as missing.
  return bytes && json.parseOr(reportFormat, toText(bytes), () => null)
}

/** All valid reports of a home. */
export async function readShadowReports(disk: Disk, home: string): Promise<ShadowReport[]> {
  const names = await disk.list(join(home, 'daemon', 'shadow'))
  const reads = names.map(
    async (name) => await readShadowReport(disk, home, basename(name, '.json'))
  )
  return (await Promise.all(reads)).filter((report) => report !== null)
}

/** Removes the reports of versions that are gone. */
export async function pruneShadowReports(
  disk: Disk,
  home: string,
  keep: readonly string[]
): Promise<void> {
  const folder = join(home, 'daemon', 'shadow')
  for (const name of await disk.list(folder)) {
    if (!keep.includes(name.replace(/\.json(?:\.tmp)?$/, ''))) await disk.remove(join(folder, name))
  }
}

function mib(bytes: number): string {
  return `${(bytes / MIB).toFixed(1)} MiB`
}

/** The result in one word: `pass`, `fail`, `inconclusive` or `skipped`. */
export function shadowOutcome(answer: string, inconclusive: boolean): string {
  if (answer === 'pass' || answer === 'fail') return answer
  return inconclusive ? 'inconclusive' : 'skipped'
}

/** Formats a report as lines, the most important first. */
export function formatShadowReport(report: ShadowReport): readonly string[] {
  const { shadow, phoneHome, why, state, meters, readyMs, seen, unexpected } = report
  const { rssBytes, cpuMs, pids, fds, writtenBytes } = meters
  const used = `memory ${mib(rssBytes)}, cpu ${cpuMs} ms, ${pids} processes, ${fds} open files`
  const outcome = shadowOutcome(shadow, report.inconclusive)
  const lines = [`shadow ${outcome}, egress ${phoneHome}`, ...why]
  if (state !== null) {
    const how = state.consistency === null ? state.how : `${state.how} (${state.consistency})`
    lines.push(`state: ${how}, ${mib(state.bytes)} in ${state.ms} ms`)
    if (state.excluded.length > 0) lines.push(`state left out: ${state.excluded.join(', ')}`)
  }
  if (readyMs !== null)
    lines.push(`ready after ${readyMs} ms; ${used}, ${mib(writtenBytes)} written`)
  if (seen?.how === 'count') lines.push(`network: ${seen.packets} packets, not named (count only)`)
  else if (seen !== null) lines.push(`network: ${seen.destinations.length} destinations tried`)
  lines.push(...unexpected.map((destination) => `undeclared: ${formatDestination(destination)}`))
  return lines
}

const answer = json.oneOf('off', 'unavailable', 'pass', 'fail')
const destinations = json.array(
  json.struct({
    proto: json.oneOf('tcp', 'udp', 'dns', 'unix', 'ip'),
    host: json.string,
    port: json.number
  })
)

/**
 * Format of `daemon/shadow/<release>.json`. Older daemons read these files too, so keys and values
 * never change, and new keys are optional.
 */
const reportFormat = json.struct({
  v: json.oneOf(1),
  release: json.string,
  op: json.number,
  atMs: json.number,
  shadow: answer,
  phoneHome: answer,
  /** With `unavailable`: the shadow ran but proved nothing, as opposed to being skipped. */
  inconclusive: json.withDefault(json.boolean, false),
  /** The journal's name for the failure; null if there was none. */
  reason: json.nullable(json.string),
  /** Explanations of the answers other than `pass`. */
  why: json.array(json.string),
  state: json.nullable(
    json.struct({
      /** `none`: an empty directory; `live`: the live state, read-only. */
      how: json.oneOf('reflink', 'overlay', 'copy', 'none', 'live'),
      consistency: json.nullable(json.oneOf('crash', 'freeze', 'still')),
      bytes: json.number,
      ms: json.number,
      /** Corestore directories that were not copied. */
      excluded: json.array(json.string)
    })
  ),
  meters: json.struct({
    rssBytes: json.number,
    cpuMs: json.number,
    pids: json.number,
    fds: json.number,
    writtenBytes: json.number
  }),
  readyMs: json.nullable(json.number),
  selfCheck: json.oneOf('ok', 'bad', 'silent'),
  /** Paths of the live state that the app tried to write. */
  written: json.array(json.string),
  /** Null if the network was not monitored. */
  seen: json.nullable(
    json.tagged('how', {
      full: { destinations, more: json.number, missed: json.number },
      count: { destinations, packets: json.number }
    })
  ),
  /** Destinations neither declared nor used by the running version; at most 64. */
  unexpected: destinations,
  /** The answer to the last health probe, if that probe failed. */
  probe: json.withDefault(json.nullable(json.string), null),
  /** The end of the app's stdout and stderr. */
  output: json.string
})
