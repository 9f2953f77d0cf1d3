import { resolve } from 'node:path'
import { OtaError } from '../../../base/errors.ts'
import type { Disk } from '../../../base/ports.ts'
import { formatSize } from '../../../base/units.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import { believeNothing } from '../../../trust/belief/settle.ts'
import { formatJoin, parseJoin } from '../../../trust/join.ts'
import type { Output, Value } from '../../frame/output.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { amount, escapeText, table } from '../../frame/text.ts'
import { formatTime } from '../../../host/date-time.ts'
import { homeOf } from '../home.ts'
import { readBelief } from './belief.ts'
import { heldBy, type Held } from './held.ts'
import { judgePapers, type Judged } from './judge.ts'
import { readPapers } from './papers.ts'
import type { Row } from './row.ts'
import { isTree, judgeTree } from './tree.ts'

/**
 * `ota-node verify`: verifies files offline and writes nothing. Fails with the code of the first
 * invalid record in trust order.
 */
export async function verify(context: Context): Promise<Outcome> {
  // Imported on demand to keep the launcher's memory use low.
  const { realDisk } = await import('../../../host/disk.ts')
  const disk = realDisk()
  const path = resolve(context.args[0] ?? '')
  if (await isTree(disk, path)) return await verifyTree(context, disk, path)
  const { papers: records, cores } = await readPapers(disk, path)
  const fromFlags = await trustStateFromFlags(context, disk)
  const initial = fromFlags ?? null
  const first = judgePapers(records, initial)
  // If neither the flags nor the records identify a network, use the default home.
  const needsHome = first.believed === null && fromFlags === undefined
  const home = needsHome ? ((await readBelief(disk, homeOf(context)))?.believed ?? null) : null
  const report = home === null ? first : judgePapers(records, home)
  for (const row of report.rows) context.out.result('statement', rowData(row), null)
  return printReport(context.out, report, heldBy(report.believed, cores))
}

/** The trust state given by `--network` or `--home`, if any. An empty home throws `USAGE`. */
async function trustStateFromFlags(context: Context, disk: Disk): Promise<Believed | undefined> {
  const network = context.flags.text('network')
  const join = network === null ? null : parseJoin(network)
  if (context.home === null) {
    return join === null ? undefined : believeNothing(join.network, join.checkpoint)
  }
  const authority = await readBelief(disk, homeOf(context), join)
  if (authority !== null) return authority.believed
  throw new OtaError('USAGE', `"${homeOf(context)}" holds no statements`, {
    hint: 'give --network JOIN, or the home of a node that has run'
  })
}

function printReport(out: Output, { rows, believed }: Judged, artifacts: readonly Held[]): Outcome {
  const lines = rows.map((row) => [
    row.code === null ? 'ok' : 'no',
    row.what,
    row.id === null ? '' : out.id(row.id),
    row.code === null ? formatSigners(row) : `${row.code}: ${escapeText(row.reason)}`,
    escapeText(row.source)
  ])
  const invalid = rows.filter(({ code }) => code !== null)
  const trees = artifactData(artifacts)
  const data = { judged: rows.length, refused: invalid.length, trees, ...networkData(believed) }
  const count = `${amount(rows.length, 'record')}, ${invalid.length} refused`
  const last = `${count}  ${formatNetwork(out, believed)}`
  out.result('verify', data, [...table(lines), ...formatArtifacts(artifacts), last])
  warnExpired(out, believed)
  const [first] = invalid
  if (first === undefined || first.code === null) return { data }
  const { code, reason, source, what, hint, have, need } = first
  throw new OtaError(code, `${what} in ${escapeText(source)}: ${escapeText(reason)}`, {
    ...(hint === null ? {} : { hint }),
    facts: { judged: rows.length, refused: invalid.length, source, have, need }
  })
}

function formatSigners({ have, need, signers, reason }: Row): string {
  if (signers.length === 0) return escapeText(reason)
  return `${have} of ${need} (${signers.map(escapeText).join(', ')})`
}

function rowData(row: Row): Value {
  const { source, what, id, verdict, code, reason, have, need, signers, hint } = row
  return { source, what, id, verdict, code, reason, have, need, signers, hint }
}

function networkData(believed: Believed | null): { readonly [key: string]: Value } {
  if (believed === null) return { network: null, trust: null, join: null }
  const { network, trust } = believed
  const newest = trust && { version: trust.body.version, id: trust.id }
  return {
    network,
    trust: newest && { ...newest, expiresMs: trust?.body.expiresMs ?? 0 },
    join: formatJoin(network, newest)
  }
}

function formatNetwork(out: Output, believed: Believed | null): string {
  if (believed === null) return 'no network'
  const { network, trust } = believed
  if (trust === null) return `network ${out.id(network)}, no trust available`
  const { name, version, expiresMs } = trust.body
  const until = `trust ${version} until ${formatTime(expiresMs)}`
  return `network ${out.id(network)} "${escapeText(name)}", ${until}`
}

/** Expiry is only a warning: an expired trust still identifies the signers. */
function warnExpired(out: Output, believed: Believed | null): void {
  const trust = believed?.trust
  if (!trust || trust.body.expiresMs > Date.now()) return
  out.warn(`trust ${trust.body.version} expired on ${formatTime(trust.body.expiresMs)}`)
}

async function verifyTree(context: Context, disk: Disk, path: string): Promise<Outcome> {
  const { out } = context
  const enclosing = resolve(path, '..', '..')
  const isInHome = (await disk.stat(`${enclosing}/trusted`))?.type === 'folder'
  const home = context.home === null && isInHome ? enclosing : homeOf(context)
  const network = context.flags.text('network')
  const join = network === null ? null : parseJoin(network)
  const authority = await readBelief(disk, home, join)
  if (authority === null) {
    throw new OtaError('USAGE', 'found no home with releases to compare against', {
      hint: 'give the --home of a node that follows the network of this version folder'
    })
  }
  out.progress('hashing', path)
  const { digest, entries, releases } = await judgeTree(disk, path, authority.believed)
  const found = releases.map(({ known, platform }) => {
    const { label, channel, epoch, seq } = known.body
    return { release: known.id, label, channel, epoch, seq, platform }
  })
  const data = { treeDigest: digest, entries, releases: found }
  const lines = found.map(({ release, label, channel, epoch, seq, platform }) => {
    const number = `${channel} ${epoch}.${seq} "${escapeText(label)}"`
    return `ok  tree ${out.id(digest)}  is release ${out.id(release)}  ${number}  ${platform}`
  })
  out.result('tree', data, lines)
  return { data }
}

function formatArtifacts(artifacts: readonly Held[]): readonly string[] {
  return artifacts.map(({ label, platform, bytes, hasPatches }) => {
    const what = hasPatches ? 'tree and patches' : 'tree'
    return `holds "${escapeText(label)}" for ${platform}: ${what}, ${formatSize(bytes)}`
  })
}

function artifactData(artifacts: readonly Held[]): Value {
  return artifacts.map((artifact) => ({ ...artifact }))
}
