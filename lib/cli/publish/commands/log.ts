import { unreachable } from '../../../core/base/assert.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { TrustState, RetainedStatement } from '../../../core/trust/state/trust-state.ts'
import type { ParsedStatement } from '../../../core/trust/state/known-statement.ts'
import { refusals } from '../../../core/trust/queries/release-permission.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { listFirst, pluralize, escapeText, formatTable } from '../../../core/base/format-text.ts'
import { findByIdPrefix } from '../../../core/trust/z32.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { signerLabels } from '../../../publisher/drafts/control.ts'
import { draftFromStatement } from '../../../publisher/drafts/request.ts'
import { wroteMessage, writeRequest } from '../io.ts'
import { evidenceViews, type EvidenceView } from '../output/evidence.ts'
import { keyPartOf } from '../../../core/trust/private/held-records.ts'
import type { Output } from '../../shared/output.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { openSyncedHome } from '../home.ts'
import { entriesOf, isMerged } from '../../../core/trust/merged-revokes.ts'
import { retirementOf } from '../../../core/records/authority/control.ts'

/** Loads the evidence, which no other offline command needs. */
async function storedEvidence(home: PublisherHome): Promise<readonly EvidenceView[]> {
  const { publisher, authority } = home
  const { loadStoredEvidence } = await import('../../../publisher/home/stored-evidence.ts')
  const pool = await loadStoredEvidence(publisher, authority)
  return evidenceViews(authority.trustState, pool.kept(), publisher.clock.wallMs())
}

interface Line {
  readonly issued: number
  readonly cells: readonly string[]
  readonly emit: () => void
}

/** `log`: lists stored statements and evidence, oldest first. */
export async function log(context: CommandContext): Promise<CommandResult> {
  const { out } = context
  const home = await openSyncedHome(context, { subject: 'statements', needsFleet: true })
  const { trustState } = home.authority
  const statements = [...trustState.held.values()].map((one) => statementLine(out, trustState, one))
  const views = (await storedEvidence(home)).map((view) => evidenceLine(out, view))
  const lines = [...statements, ...views].toSorted((a, b) => a.issued - b.issued)
  for (const { emit } of lines) emit()
  const rows = lines.map(({ cells }) => cells)
  if (!out.options.json) for (const line of formatTable(rows)) out.result('statement', {}, line)
  return { data: { statements: statements.length, acts: views.length } }
}

function statementFacts({ parsed, status }: RetainedStatement) {
  return { id: parsed.known.id, type: parsed.tag, issued: issuedAt(parsed), standing: status.tag }
}

function statementLine(out: Output, trustState: TrustState, entry: RetainedStatement): Line {
  const { id, statement } = entry.parsed.known
  const text = summarise(entry.parsed)
  const data = { ...statementFacts(entry), signatures: statement.entries.length, text }
  const signatures = pluralize(data.signatures, 'signature')
  const standing = statusText(trustState, entry)
  const cells = [out.id(id), data.type, formatTime(data.issued), standing, signatures, data.text]
  return { issued: data.issued, cells, emit: () => out.result('statement', data, null) }
}

function evidenceLine(
  out: Output,
  { id, type, label, issued, standing, text }: EvidenceView
): Line {
  const data = { id, type, issued, standing, signer: label, text }
  const signedBy = `by ${escapeText(label)}`
  const cells = [out.id(id), type, formatTime(issued), standing, signedBy, text]
  return { issued, cells, emit: () => out.result('act', data, null) }
}

/** `show ID`: prints a statement or piece of evidence with its signers. */
export async function show(context: CommandContext): Promise<CommandResult> {
  const { args } = context
  const home = await openSyncedHome(context, { subject: 'statements', needsFleet: true })
  const { trustState } = home.authority
  const all = [...trustState.held.values()]
  const views = await storedEvidence(home)
  const ids = [...all.map(({ parsed }) => parsed.known.id), ...views.map((view) => view.id)]
  const id = findByIdPrefix(args[0] ?? '', ids, 'statement')
  const view = views.find((entry) => entry.id === id)
  if (view !== undefined) return showEvidence(context.out, view)
  const found = all.find(({ parsed }) => parsed.known.id === id)
  if (found === undefined) throw new OtaError('USAGE', `unknown statement "${args[0] ?? ''}"`)
  const outcome = showStatement(context.out, trustState, found)
  const path = context.flags.text('output')
  if (path === null) return outcome
  // Export a request, with its existing signatures, for another signer.
  await writeRequest(
    context,
    home.publisher,
    path,
    draftFromStatement(found.parsed.known.statement)
  )
  context.out.note(wroteMessage(context, path))
  return outcome
}

function showEvidence(out: Output, view: EvidenceView): CommandResult {
  const { id, type, label, key, issued, standing, text, facts } = view
  const data = { id, type, issued, standing, signer: label, key, text, ...facts }
  return out.conclude('act', data, [
    `${type} ${out.id(id)}  ${standing}  ${text}`,
    `issued ${formatTime(issued)}`,
    `signed by ${escapeText(label)}  key ${out.id(key)}`
  ])
}

function showStatement(
  out: Output,
  trustState: TrustState,
  found: RetainedStatement
): CommandResult {
  const { id, signers: keys } = found.parsed.known
  const signers = keys.map((key) => signerLabels(trustState, [key])[0] ?? out.id(key))
  const data = { ...statementFacts(found), signers, text: summarise(found.parsed) }
  return out.conclude('statement', data, [
    `${data.type} ${out.id(id)}  ${statusText(trustState, found)}  ${data.text}`,
    `issued ${formatTime(data.issued)}`,
    `signed by ${signers.map(escapeText).join(', ') || 'no eligible signer'}`
  ])
}

function issuedAt(parsed: ParsedStatement): number {
  if (parsed.tag === 'trust') return parsed.known.body.issuedMs
  return parsed.tag === 'other'
    ? (keyPartOf(parsed)?.head.issuedMs ?? 0)
    : parsed.known.body.head.issuedMs
}

function summarise(parsed: ParsedStatement): string {
  switch (parsed.tag) {
    case 'trust':
      return `trust ${parsed.known.body.version} of ${escapeText(parsed.known.body.name)}`
    case 'release': {
      const { channel, epoch, seq, label } = parsed.known.body
      return `${channel} epoch ${epoch} seq ${seq} "${escapeText(label)}"`
    }
    case 'control': {
      const { body } = parsed.known
      const retired = retirementOf(body)
      const action = retired === null ? body.action : `retire ${retired.channel}`
      return `${action} ${escapeText(body.reason)}`.trimEnd()
    }
    case 'era':
      return `${parsed.known.body.action} ${escapeText(parsed.known.body.name)}`
    case 'revoke':
      return isMerged(parsed.known.body)
        ? `repeats ${entriesOf(parsed.known.body).length} revocations`
        : 'revokes an invite or some of its slots'
    case 'variables': {
      const { channel, edits } = parsed.known.body
      return `${channel}: ${listFirst(
        edits.map(({ name }) => name),
        4
      )}`
    }
    case 'other': {
      const part = keyPartOf(parsed)
      if (part === null) return `unknown type ${parsed.known.body.type}`
      return `key record ${part.generation}, part ${part.index + 1} of ${part.count}`
    }
    default:
      return unreachable(parsed)
  }
}

function statusText(trustState: TrustState, { parsed, status }: RetainedStatement): string {
  if (parsed.tag !== 'release') return status.tag
  const { aborted, paused } = refusals(trustState, parsed.known.id)
  if (aborted.length > 0) return 'aborted'
  return paused.length > 0 ? 'paused' : status.tag
}
