/** What the methods of `upswell/publish` work on: the publisher's home and its settings. */
import { OtaError } from '../../core/base/errors.ts'
import { parseCount } from '../../core/base/quantities.ts'
import type { Operation, PublisherContext } from '../context.ts'
import type { SessionOptions } from '../network/peer-session.ts'
import type { PublisherNetworkOptions } from '../network/publisher-peer.ts'
import type { ReleaseSettings } from '../operations/propose.ts'
import { requireAuthority } from '../trust-store.ts'
import type { ProposeOptions } from './types.ts'

export interface Home {
  readonly operation: Operation
  readonly publisher: PublisherContext
  /** Resolves the network settings when a method needs them. Null stays offline. */
  readonly network: (() => Promise<PublisherNetworkOptions>) | null
}

export async function sessionOptions(home: Home): Promise<SessionOptions> {
  const { publisher } = home
  return {
    publisher,
    authority: await requireAuthority(publisher),
    network: (await home.network?.()) ?? null
  }
}

/** One word with an extension, as `--notes` takes it. */
const fileName = /^\S{1,200}\.\w+$/

/** Translates the options of `propose` and `rollback`. Throws `USAGE`. */
export async function releaseSettings(
  { disk }: PublisherContext,
  options: ProposeOptions
): Promise<ReleaseSettings> {
  const { nodes = null, notes = '' } = options
  if (nodes !== null) parseCount(String(nodes), 'nodes', { min: 1, max: 100_000_000 })
  if (fileName.test(notes) && (await disk.stat(notes))?.type === 'file') {
    throw new OtaError('USAGE', `"notes" takes the text of the notes, but "${notes}" is a file`, {
      hint: "pass the file's content"
    })
  }
  return {
    channel: options.channel ?? null,
    kind: options.kind ?? null,
    plan: options.plan ?? null,
    nodes,
    label: options.label ?? null,
    notes,
    supersedes: options.supersedes ?? null,
    fixes: options.fixes ?? null,
    floor: options.floor ?? null,
    drawSigners: options.draw ?? [],
    seq: null,
    force: options.force === true,
    isHotfix: options.now === true
  }
}
