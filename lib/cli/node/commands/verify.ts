import { resolve } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { formatSize } from '../../../core/base/units.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../core/trust/state/derive-state.ts'
import { formatJoin, parseJoin } from '../../../core/trust/join-string.ts'
import type { Output } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize, escapeText, formatTable } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { resolveHome } from '../paths.ts'
import { readHomeAuthority } from '../../../net/offline/read-trust-state.ts'
import {
  findIncludedArtifacts,
  isVersionFolder,
  verifyVersionFolder,
  type IncludedArtifact
} from '../../../net/offline/verify/version-folder.ts'
import {
  verifyRecords,
  type VerificationReport,
  type VerificationRow
} from '../../../net/offline/verify/verify-records.ts'
import { readRecords } from '../../../net/offline/verify/read-records.ts'
import { realDisk } from '../../../host/system/disk.ts'

/**
 * `ota-node verify`: verifies files offline and writes nothing. Fails with the code of the first
 * invalid record in trust order.
 */
export async function verify(context: CommandContext): Promise<CommandResult> {
  const disk = realDisk()
  const path = resolve(context.args[0] ?? '')
  if (await isVersionFolder(disk, path)) return await verifyTree(context, disk, path)
  const { records, cores } = await readRecords(disk, path)
  const fromFlags = await trustStateFromFlags(context, disk)
  const first = verifyRecords(records, fromFlags ?? null)
  // If neither the flags nor the records identify a network, use the default home.
  const needsHome = first.trustState === null && fromFlags === undefined
  const home = needsHome
    ? ((await readHomeAuthority(disk, resolveHome(context)))?.trustState ?? null)
    : null
  const report = home === null ? first : verifyRecords(records, home)
  for (const row of report.rows) context.out.result('statement', rowData(row), null)
  return printReport(context.out, report, findIncludedArtifacts(report.trustState, cores))
}

/** The trust state given by `--network` or `--home`, if any. An empty home throws `USAGE`. */
async function trustStateFromFlags(
  context: CommandContext,
  disk: Disk
): Promise<TrustState | undefined> {
  const network = context.flags.text('network')
  const join = network === null ? null : parseJoin(network)
  if (context.home === null) {
    return join === null ? undefined : emptyTrustState(join.network, join.checkpoint)
  }
  const authority = await readHomeAuthority(disk, resolveHome(context), join)
  if (authority !== null) return authority.trustState
  throw new OtaError('USAGE', `"${resolveHome(context)}" contains no statements`, {
    hint: 'pass --network JOIN, or the home of a node that has run'
  })
}

function printReport(
  out: Output,
  { rows, trustState }: VerificationReport,
  artifacts: readonly IncludedArtifact[]
): CommandResult {
  const lines = rows.map((row) => [
    row.code === null ? 'ok' : 'no',
    row.what,
    row.id === null ? '' : out.id(row.id),
    row.code === null ? formatSigners(row) : `${row.code}: ${escapeText(row.reason)}`,
    escapeText(row.source)
  ])
  const invalid = rows.filter(({ code }) => code !== null)
  const trees = artifacts.map((artifact) => ({ ...artifact }))
  const data = { judged: rows.length, refused: invalid.length, trees, ...networkData(trustState) }
  const count = `${pluralize(rows.length, 'record')}, ${invalid.length} refused`
  const last = `${count}  ${formatNetwork(out, trustState)}`
  out.result('verify', data, [...formatTable(lines), ...formatArtifacts(artifacts), last])
  warnExpired(out, trustState)
  const [first] = invalid
  if (first === undefined || first.code === null) return { data }
  const { code, reason, source, what, hint, have, need } = first
  throw new OtaError(code, `${what} in ${escapeText(source)}: ${escapeText(reason)}`, {
    ...(hint === null ? {} : { hint }),
    facts: { judged: rows.length, refused: invalid.length, source, have, need }
  })
}

function formatSigners({ have, need, signers, reason }: VerificationRow): string {
  if (signers.length === 0) return escapeText(reason)
  return `${have} of ${need} (${signers.map(escapeText).join(', ')})`
}

function rowData(row: VerificationRow) {
  const { source, what, id, verdict, code, reason, have, need, signers, hint } = row
  return { source, what, id, verdict, code, reason, have, need, signers, hint }
}

function networkData(trustState: TrustState | null) {
  if (trustState === null) return { network: null, trust: null, join: null }
  const { network, trust } = trustState
  const newest = trust && { version: trust.body.version, id: trust.id }
  return {
    network,
    trust: newest && { ...newest, expiresMs: trust?.body.expiresMs ?? 0 },
    join: formatJoin(network, newest)
  }
}

function formatNetwork(out: Output, trustState: TrustState | null): string {
  if (trustState === null) return 'no network'
  const { network, trust } = trustState
  if (trust === null) return `network ${out.id(network)}, no trust available`
  const { name, version, expiresMs } = trust.body
  const until = `trust ${version} until ${formatTime(expiresMs)}`
  return `network ${out.id(network)} "${escapeText(name)}", ${until}`
}

/** Expiry is only a warning: an expired trust still identifies the signers. */
function warnExpired(out: Output, trustState: TrustState | null): void {
  const trust = trustState?.trust
  if (!trust || trust.body.expiresMs > Date.now()) return
  out.warn(`trust ${trust.body.version} expired on ${formatTime(trust.body.expiresMs)}`)
}

async function verifyTree(
  context: CommandContext,
  disk: Disk,
  path: string
): Promise<CommandResult> {
  const { out } = context
  const enclosing = resolve(path, '..', '..')
  const isInHome = (await disk.stat(`${enclosing}/trusted`))?.type === 'folder'
  const home = context.home === null && isInHome ? enclosing : resolveHome(context)
  const network = context.flags.text('network')
  const join = network === null ? null : parseJoin(network)
  const authority = await readHomeAuthority(disk, home, join)
  if (authority === null) {
    throw new OtaError('USAGE', 'found no home with releases to compare against', {
      hint: 'pass the --home of a node that follows the network of this version folder'
    })
  }
  out.progress('hashing', path)
  const { digest, entries, releases } = await verifyVersionFolder(disk, path, authority.trustState)
  const found = releases.map(({ known, platform }) => {
    const { label, channel, epoch, seq } = known.body
    return { release: known.id, label, channel, epoch, seq, platform }
  })
  const data = { treeDigest: digest, entries, releases: found }
  const lines = found.map(({ release, label, channel, epoch, seq, platform }) => {
    const number = `${channel} ${epoch}.${seq} "${escapeText(label)}"`
    return `ok  tree ${out.id(digest)}  is release ${out.id(release)}  ${number}  ${platform}`
  })
  return out.conclude('tree', data, lines)
}

function formatArtifacts(artifacts: readonly IncludedArtifact[]): readonly string[] {
  return artifacts.map(({ label, platform, bytes, hasPatches }) => {
    const contents = hasPatches ? 'tree and patches' : 'tree'
    return `holds "${escapeText(label)}" for ${platform}: ${contents}, ${formatSize(bytes)}`
  })
}
