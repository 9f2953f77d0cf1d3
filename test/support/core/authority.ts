import { Authority } from '../../../lib/core/authority/authority.ts'
import type { Facts } from '../../../lib/core/base/errors.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import type { Checkpoint } from '../../../lib/core/trust/state/chain.ts'
import type { AdmissionVerdict } from '../../../lib/core/trust/intake/admit.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import { MemoryDisk } from './memory-disk.ts'
import { testNowMs, wire, type TestNetwork } from './statements.ts'

export interface Event {
  readonly event: string
  readonly facts: Facts
}

/** An `Authority` on an in-memory disk, with its log events. */
export interface TestNode {
  readonly authority: Authority
  readonly disk: MemoryDisk
  readonly events: readonly Event[]
  /** Submits statements in order and returns the last verdict. */
  take(...statements: readonly Statement[]): Promise<AdmissionVerdict>
  /** Opens a new node on a copy of the disk. */
  restart(): Promise<TestNode>
}

export interface TestNodeOptions {
  readonly disk?: MemoryDisk
  readonly checkpoint?: Checkpoint | null
  readonly nowMs?: number
}

/** Creates a node that knows only the network id. */
export async function bareNode(
  { id }: Pick<TestNetwork, 'id'>,
  options: TestNodeOptions = {}
): Promise<TestNode> {
  const { disk = new MemoryDisk(), checkpoint = null, nowMs = testNowMs } = options
  const events: Event[] = []
  const log = (event: string, facts: Facts = {}): void => {
    events.push({ event, facts })
  }
  const authority = await Authority.open(disk, log, {
    folder: 'home/statements',
    join: formatJoin(id, checkpoint),
    nowMs: () => nowMs
  })
  return {
    authority,
    disk,
    events,
    take: async (...statements) => {
      let verdict: AdmissionVerdict = {
        tag: 'refused',
        code: 'INTERNAL',
        message: 'nothing',
        id: null
      }
      for (const statement of statements) verdict = await authority.intake(wire(statement), 'test')
      return verdict
    },
    restart: () => bareNode({ id }, { ...options, disk: disk.fork() })
  }
}

/** Creates a node that has the first trust. */
export async function nodeOf(
  network: TestNetwork,
  options: TestNodeOptions = {}
): Promise<TestNode> {
  const node = await bareNode(network, options)
  await node.take(network.first)
  return node
}

/** Formats a verdict, such as `refused NOT_CANONICAL` or `admitted`. */
export function verdictText(verdict: AdmissionVerdict): string {
  if (verdict.tag === 'admitted' && verdict.alarm !== null) return `admitted ${verdict.alarm}`
  return 'code' in verdict ? `${verdict.tag} ${verdict.code}` : verdict.tag
}
