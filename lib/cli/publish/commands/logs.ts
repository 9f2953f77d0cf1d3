import { OtaError } from '../../../core/base/errors.ts'
import { escapeText, listFirst } from '../../../core/base/format-text.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { formatSize, SECOND } from '../../../core/base/units.ts'
import { printable } from '../../../daemon/status/failure-details.ts'
import { processSelector } from '../../../core/trust/delegation.ts'
import { fromZ32, toShortZ32 } from '../../../core/trust/z32.ts'
import { LogMerger, type MergedLine } from '../../../publisher/remote/log-merger.ts'
import { RemoteSession } from '../../../publisher/remote/remote-session.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { serviceNames } from '../output/nodes.ts'
import { withRemoteNodes, type RemoteNodes } from '../remote-nodes.ts'

const defaultLines = 100
const linesMax = 10_000
const answerMs = 10 * SECOND
const retryMs = 3 * SECOND
/** Nodes send for 40 seconds after each request. */
const renewMs = 10 * SECOND
/** Lines wait this long for earlier ones of other nodes. */
const reorderMs = SECOND
const pollMs = SECOND / 10

/** `logs`: prints, and optionally follows, the app's output on one server or on all. */
export async function logs(context: CommandContext): Promise<CommandResult> {
  const { flags, args, signal, timeoutMs, terminal } = context
  const sinceMs = flags.duration('since') ?? 0
  const lines = flags.count('lines', 0, linesMax) ?? (sinceMs > 0 ? linesMax : defaultLines)
  const follows = flags.has('follow')
  const only = flags.text('process')
  return await withRemoteNodes(context, 'logs', async (remote) => {
    const { clock } = remote.link
    const merger = new LogMerger(only)
    const session = new RemoteSession(remote.link, (reply) => merger.add(reply, clock.wallMs()))
    const expected = remote.nodes()
    const targets = args.length === 0 ? [null] : expected.map(({ key }) => fromZ32(key))
    const query = {
      action: 'logs',
      channel: flags.text('channel'),
      ticket: only === null ? null : processSelector(only),
      // Older nodes ignore the process selector in `ticket`, so ask for the most lines and filter them here.
      lines: only === null || lines === 0 ? lines : linesMax,
      sinceMs,
      follows
    } as const
    const send = async (count = query.lines): Promise<void> => {
      for (const node of targets) await session.send({ ...query, node, lines: count })
    }
    const startMs = clock.steadyMs()
    const isCurrent = (): boolean => expected.every(({ key }) => merger.isCurrent(key))
    for (
      let nextMs = 0;
      !isCurrent() && clock.steadyMs() < startMs + answerMs;
      await sleep(clock, pollMs, signal)
    ) {
      signal.throwIfAborted()
      if (clock.steadyMs() < nextMs) continue
      await send()
      nextMs = clock.steadyMs() + retryMs
    }
    if (only !== null) merger.keepLast(lines)
    let printed = print(context, remote, merger.take(Infinity))
    reportSilence(context, remote, merger)
    if (only !== null && printed === 0 && lines > 0)
      context.out.note(`no recent output of process "${escapeText(only)}"`)
    const closed = new AbortController()
    terminal.stdout.once?.('error', () => closed.abort())
    const isOver = (): boolean =>
      !follows ||
      signal.aborted ||
      closed.signal.aborted ||
      clock.steadyMs() >= startMs + (timeoutMs ?? Infinity)
    for (let nextMs = startMs + renewMs; !isOver(); await sleep(clock, pollMs, signal)) {
      printed += print(context, remote, merger.take(clock.wallMs() - reorderMs))
      if (clock.steadyMs() < nextMs) continue
      await send(0)
      nextMs = clock.steadyMs() + renewMs
    }
    return { data: { lines: printed + print(context, remote, merger.take(Infinity)) } }
  })
}

/** Leaves out nodes that were not asked for, since anyone can answer a request for all. */
function print({ out }: CommandContext, remote: RemoteNodes, lines: readonly MergedLine[]): number {
  if (lines.length === 0) return 0
  const names = serviceNames(remote.nodes())
  const rows = new Map(remote.nodes().map((row) => [row.key, row]))
  const labels = new Map(
    remote.trustState().releases.map(({ id, body }) => [toShortZ32(id), body.label])
  )
  const width = Math.max(...[...names.values()].map(({ length }) => length))
  const shown = lines.filter(({ node }) => names.has(node))
  for (const { node, atMs, release, process, text, missingBytes } of shown) {
    const name = names.get(node) ?? ''
    if (missingBytes !== undefined) {
      out.warn(
        `${name}: ${missingBytes > 0 ? formatSize(missingBytes) : 'some'} of its output is left out here, since there is too much`
      )
      continue
    }
    const [line, version] = [printable(text), escapeText(labels.get(release) || release) || '?']
    const { name: server = '', channel = null } = rows.get(node) ?? {}
    const time = new Date(atMs).toISOString()
    out.result(
      'log',
      { atMs, node, name: escapeText(server), channel, process, version, line },
      `${time} ${name.padEnd(width)} ${version} | ${line}`
    )
  }
  return shown.filter(({ missingBytes }) => missingBytes === undefined).length
}

/** Throws if no node has sent its output. */
function reportSilence({ out }: CommandContext, remote: RemoteNodes, merger: LogMerger): void {
  const nodes = remote.nodes()
  const shown = serviceNames(nodes)
  const silent = nodes
    .filter(({ key }) => !merger.hasHeard(key))
    .map(({ key }) => shown.get(key) ?? '')
  const refusing = nodes.filter(({ key }) => merger.refusals.has(key))
  const errors = [...new Set(refusing.map(({ key }) => merger.refusals.get(key) ?? ''))].map(
    (reason) => {
      const names = refusing
        .filter(({ key }) => merger.refusals.get(key) === reason)
        .map(({ key }) => shown.get(key) ?? '')
      return new OtaError('NOT_ELIGIBLE', `no logs from ${listFirst(names, 8)}`, {
        hint: escapeText(reason)
      })
    }
  )
  if (silent.length > 0) {
    const hint = 'it is offline, or a clock is over an hour wrong'
    errors.push(new OtaError('TIMEOUT', `no answer from ${listFirst(silent, 8)}`, { hint }))
  }
  const fatal = silent.length + refusing.length === nodes.length ? errors.shift() : undefined
  for (const { message, hint } of errors) out.warn(`${message}: ${hint}`)
  if (fatal !== undefined) throw fatal
}
