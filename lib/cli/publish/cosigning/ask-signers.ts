/** `--ask`: offers a request to the other signers, and waits until it has its signatures. */
import { resolve } from 'node:path'
import { errorMessage, OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND } from '../../../core/base/units.ts'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import { describeAwaited, describeCount } from '../../../publisher/cosigning/describe-request.ts'
import {
  isPublished,
  progressOf,
  requireOpen,
  type OpenRequest,
  type RequestProgress
} from '../../../publisher/cosigning/open-request.ts'
import { RequestServer } from '../../../publisher/cosigning/request-server.ts'
import { servedParts } from '../../../publisher/cosigning/review-parts.ts'
import {
  answersBeside,
  draftName,
  withEntries,
  type Draft
} from '../../../publisher/drafts/request.ts'
import { tryHomeLock } from '../../../publisher/home/home-locks.ts'
import type { Delegate } from '../../../core/trust/delegation.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import type { CommandContext } from '../../shared/program.ts'
import { writeRequest } from '../io.ts'
import { requestData, tallyData } from '../output/tally.ts'

const pollMs = SECOND / 4
/** Time for the last signer to learn that its signature has arrived. */
const lingerMs = SECOND
/** Longer than the interval at which nodes redial. */
const connectMs = 20 * SECOND

export interface Asking {
  readonly request: OpenRequest
  readonly delegate: Delegate
  /** The id of the trust that was in force when the author reviewed the draft. */
  readonly trustId: Bytes
  /** A request file to keep current, and beside which signature files count too. */
  readonly file: string | null
  readonly save: (request: OpenRequest) => Promise<void>
}

/** The absolute path that `-o` names, or null. */
export function requestFileOf({ flags }: CommandContext): string | null {
  const path = flags.text('output')
  return path === null || path === '-' ? null : resolve(path)
}

/** Returns the complete request. Throws `TIMEOUT`, or the reason why it can no longer be published. */
export async function askSigners(
  context: CommandContext,
  session: PeerSession,
  asking: Asking
): Promise<OpenRequest> {
  const { publisher, authority } = session
  const { request, delegate, file } = asking
  const { draft } = request
  const lock = await tryHomeLock(publisher, `request-${toZ32(draft.id)}`)
  if (lock === null)
    throw new OtaError('LOCKED', `another command of this home is asking for ${draftName(draft)}`)
  const warned = new Set<string>()
  const warn = (text: string, topic = text): void => {
    if (!warned.has(topic)) context.out.warn(text)
    warned.add(topic)
  }
  const save = async (next: OpenRequest): Promise<void> => {
    await asking.save(next)
    if (file === null) return
    await writeRequest(context, publisher, file, next.draft).catch((error: unknown) =>
      warn(errorMessage(error))
    )
  }
  const server = new RequestServer(
    {
      ...publisher,
      authority,
      delegate,
      save,
      readPart: servedParts(session, draft),
      onSkew: ({ label }, skewMs) =>
        warn(
          `${escapeText(label)} cannot see the request if your clocks differ: a search was off by ${formatDuration(skewMs)}`,
          label
        )
    },
    request
  )
  try {
    await save(request)
    return await waitForQuorum(context, session, { ...asking, server, warn })
  } finally {
    await server.close()
    lock.close()
  }
}

interface Waiting extends Asking {
  readonly server: RequestServer
  readonly warn: (text: string, topic?: string) => void
}

async function waitForQuorum(
  context: CommandContext,
  session: PeerSession,
  waiting: Waiting
): Promise<OpenRequest> {
  const { publisher, authority } = session
  const { server, file, trustId, warn } = waiting
  const { clock } = publisher
  const { draft } = server.request
  const startMs = clock.steadyMs()
  let [connectedMs, shown] = [startMs, '']
  for (;;) {
    context.signal.throwIfAborted()
    const files = file === null ? [] : await answersBeside(publisher, file, draft, warn)
    const { trustState } = authority
    // Signatures also arrive through feeds, and someone may have committed the request's file.
    const held = trustState.held.get(toHex(draft.id))?.parsed.known.statement.entries ?? []
    if (isPublished(trustState, draft))
      return { ...server.request, draft: withEntries(draft, held) }
    requireOpen(trustState, draft, trustId)
    await server.add([...files, ...held].map((entry) => ({ statement: draft.id, entry })))
    if (serve(session, waiting)) connectedMs = clock.steadyMs()
    const progress = progressOf(trustState, server.request)
    shown = showProgress(context, draft, progress, shown)
    if (progress.isComplete) break
    if (clock.steadyMs() - connectedMs > connectMs) {
      const why = session.whyNoPeers ?? 'no connected peer relays requests'
      warn(`signers cannot reach the request: ${why}`, 'no peers')
    }
    if (clock.steadyMs() - startMs >= (context.timeoutMs ?? Infinity)) throw late(draft, progress)
    await sleep(clock, pollMs, context.signal)
  }
  await sleep(clock, lingerMs, context.signal)
  context.signal.throwIfAborted()
  requireOpen(authority.trustState, draft, trustId)
  return server.request
}

/** The session replaces its connections at times. Returns whether a signer could reach it. */
function serve({ peer }: PeerSession, { server, warn }: Waiting): boolean {
  const exchange = peer.gossip?.remote.signing
  exchange?.serve((query) => {
    server
      .answer(query)
      .then((reply) => reply && exchange.reply(query, reply))
      .catch((error: unknown) => warn(`cannot answer a signer: ${errorMessage(error)}`))
  })
  return exchange?.hasRelay === true
}

/** Prints the state if it differs from `shown`, and returns it. */
function showProgress(
  { out }: CommandContext,
  draft: Draft,
  progress: RequestProgress,
  shown: string
): string {
  const id = out.id(draft.id)
  const awaited = progress.isComplete ? '' : `; waiting for ${describeAwaited(progress)}`
  const text = `request ${id} has ${describeCount(progress)}${awaited}`
  if (text === shown) return text
  const isFirst = shown === '' && !progress.isComplete
  const lines = isFirst ? [text, `  they run: ota-publish sign ${id}`] : [text]
  out.result('ask', requestData(draft, progress), lines)
  if (isFirst)
    out.note('Ctrl-C withdraws the request, and the same command with --ask continues it')
  return text
}

function late(draft: Draft, progress: RequestProgress): OtaError {
  const { have, need } = tallyData(draft, progress.count)
  const state = `has ${describeCount(progress)}, and still needs ${describeAwaited(progress)}`
  return new OtaError('TIMEOUT', `${draftName(draft)} is not published: it ${state}`, {
    hint: 'the request is withdrawn; repeat the command to continue with these signatures',
    facts: { have, need, id: toZ32(draft.id), published: false }
  })
}
