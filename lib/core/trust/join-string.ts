/**
 * Formats and parses the join string, the text with which a peer finds and verifies a network. Its optional
 * checkpoint names the oldest trust (version of the network's signed list of keys) that the peer accepts.
 */

import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Checkpoint } from './state/chain.ts'
import { fromZ32, toZ32 } from './z32.ts'

export interface Join {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
}

/** `network@version:trustId`, or the bare network id without a checkpoint. */
export function formatJoin(network: Bytes, checkpoint: Checkpoint | null = null): string {
  if (checkpoint === null) return toZ32(network)
  return `${toZ32(network)}@${checkpoint.version}:${toZ32(checkpoint.id)}`
}

/** Parses a join string, ignoring whitespace. Throws `USAGE` if it is malformed. */
export function parseJoin(text: string): Join {
  const pattern = /^([a-z0-9]{52})(?:@([1-9][0-9]{0,15}):([a-z0-9]{52}))?$/
  const [match, network = '', version, id = ''] = pattern.exec(text.replaceAll(/\s/g, '')) ?? []
  if (match === undefined || !Number.isSafeInteger(Number(version ?? 1))) {
    throw new OtaError('USAGE', `"${text}" is not a join string`, {
      hint: 'expected NETWORK or NETWORK@VERSION:TRUSTID, as printed by ota-publish join'
    })
  }
  const checkpoint = version === undefined ? null : { version: Number(version), id: fromZ32(id) }
  return { network: fromZ32(network), checkpoint }
}
