/** Explains why a machine has no peer, from what its attempts to connect have shown. */
import { pluralize } from '../../../core/base/format-text.ts'
import { BYE } from '../../../core/records/frames/connection.ts'

/**
 * - `symmetric`: both sides change their port for every destination.
 * - `blocked`: the peer answered through the DHT, but no direct path opened.
 * - `silent`: nothing answered for it.
 */
export type DialFailure = 'symmetric' | 'blocked' | 'silent'

export interface ConnectionFacts {
  /** The machine has an IPv6 address, and no IPv4 address that leads anywhere. */
  readonly isIpv6Only: boolean
  /** Null while that is not known yet, and undefined without a DHT. */
  readonly reachesDht: boolean | null | undefined
  /** DHT nodes see this machine at different ports. */
  readonly isSymmetric: boolean
  /** How the last attempt failed, for each peer that was dialled and not reached. */
  readonly failures: readonly DialFailure[]
}

export interface NoPeersCause {
  readonly cause: 'tcp' | 'ipv6' | 'udp' | 'symmetric' | 'blocked' | 'silent' | 'alone' | 'refused'
  readonly text: string
  readonly remedy: string
}

const overTcp =
  'run one node or seeder that all can reach with --tcp PORT, and pass its tcp:// address to --peers'
const online = 'keep a node or "ota-publish seed" running'

/** Maps the code of a hyperdht error. */
export function dialFailureOf(code: unknown): DialFailure {
  if (code === 'HOLEPUNCH_DOUBLE_RANDOMIZED_NATS') return 'symmetric'
  return typeof code === 'string' && /HOLEPUNCH|REMOTE_ABORTED/.test(code) ? 'blocked' : 'silent'
}

/** A TCP peer is named because nothing else works, so its failure is the cause that matters. */
export function explainTcpFailure({
  address,
  error
}: {
  address: string
  error: string
}): NoPeersCause {
  const text = `cannot reach ${address.split('#')[0]}: ${error}`
  return { cause: 'tcp', text, remedy: 'check that it runs with --tcp, and that its port is open' }
}

const refusals: Readonly<Partial<Record<number, readonly [text: string, remedy: string]>>> = {
  [BYE.full]: [
    'it is full, and has no room for this machine or its subnet',
    'try again in a few minutes, or name another peer with --peers; machines with an invite have places of their own'
  ],
  [BYE.members]: [
    'it accepts only members and signers',
    'pass a valid invite with --invite FILE; a signer needs none, unless the peer is older than 0.34.0'
  ],
  [BYE.banned]: [
    'it has banned this machine for sending invalid records',
    "check this machine's clock, and try again in an hour"
  ],
  [BYE.version]: [
    'the two have no protocol version in common',
    'upgrade Upswell on the older of the two machines'
  ]
}

/** Explains the reason in a peer's BYE. Null if the peer only left. */
export function explainRefusal(reason: number): NoPeersCause | null {
  const [why, remedy = ''] = refusals[reason] ?? []
  if (why === undefined) return null
  return { cause: 'refused', text: `a peer refused the connection: ${why}`, remedy }
}

/** Says why a command has heard nothing. "No peer answered" is true only if none did. */
export function noPeerText(isRefused: boolean | undefined): string {
  return isRefused === true ? 'the peers that answered refused the connection' : 'no peer answered'
}

/** Null if the attempts have shown nothing yet. */
export function explainNoPeers(facts: ConnectionFacts): NoPeersCause | null {
  const { isIpv6Only, reachesDht, isSymmetric, failures } = facts
  const answered = failures.filter((failure) => failure !== 'silent')
  if (answered.length > 0) {
    const found = `found ${pluralize(answered.length, 'peer')} and reached none`
    const remedy = `${overTcp}; or use a relay`
    if (answered.includes('symmetric'))
      return { cause: 'symmetric', text: `${found}: both sides are behind symmetric NAT`, remedy }
    const text = isSymmetric
      ? `${found}: this machine is behind symmetric NAT, and hole punching failed`
      : `${found}: hole punching failed at a NAT or firewall`
    return { cause: 'blocked', text, remedy }
  }
  if (isIpv6Only && reachesDht !== true) {
    const text = 'this machine has only IPv6, and peers over UDP need IPv4'
    return { cause: 'ipv6', text, remedy: overTcp }
  }
  if (reachesDht === false) {
    const text = 'the DHT does not answer: outbound UDP or DNS is blocked, or --bootstrap is wrong'
    return { cause: 'udp', text, remedy: `allow outbound UDP, or ${overTcp}` }
  }
  if (reachesDht === true) {
    const text =
      failures.length === 0
        ? 'the DHT is reachable, but lists no other machine of this network'
        : `the DHT lists ${pluralize(failures.length, 'peer')}, but none is online any more`
    return {
      cause: 'alone',
      text,
      remedy: `${online}; if the others cannot use the DHT, ${overTcp}`
    }
  }
  if (failures.length === 0 || reachesDht === null) return null
  const text = `no answer from ${pluralize(failures.length, 'known peer')}: offline, or UDP is blocked`
  return { cause: 'silent', text, remedy: `check the addresses and ${online}; or ${overTcp}` }
}
