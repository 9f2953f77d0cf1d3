/** What a command needs from a sync, and what it says if it gets none. */
import { equal } from '../../core/base/bytes.ts'
import { listKeys } from '../keys/key-store.ts'
import type { PublisherHome } from '../trust-store.ts'
import { hasMetPeers } from '../home/last-network.ts'
import { isUnsynced } from '../home/restored-home.ts'

/** What a home that has not synced may lack, by the subject of the command. */
const missed = {
  releases: 'newer releases, pauses and aborts',
  variables: 'newer releases and changes of variables',
  trust: 'a newer trust, and newer releases and variables that depend on its signers',
  members: 'newer invites, revocations and nodes',
  eras: 'newer statements about eras',
  statements: 'what others have signed since its last sync'
} as const

export interface SyncNeed {
  readonly subject: keyof typeof missed
  /**
   * What the command does if no peer answers. By default it warns and goes on. A home is new if it
   * has just joined or was restored, and shared if it is new or others hold keys of the trust.
   */
  readonly refuses?: 'always' | 'if-new' | 'if-shared'
  /** Whether the command also decides from the reports and the status of nodes. */
  readonly needsFleet?: boolean
  /** Set if the command's own output says so when there is no peer. */
  readonly reportsNoPeers?: boolean
}

/** `offline`: no peer was asked. */
export type SyncResult = 'synced' | 'unanswered' | 'offline'

export const notAskedText = 'no peer was asked'

/** Returns a sentence such as "no peer answered, so this home may lack newer releases". */
export function describeMissed(cause: string, need: SyncNeed): string {
  return `${cause}, so this home may lack ${missed[need.subject]}`
}

/** Whether the trust lists a key that this home does not have. */
export async function hasOtherSigners({ publisher, authority }: PublisherHome): Promise<boolean> {
  const local = await listKeys(publisher)
  const members = authority.trustState.trust?.body.roles.flatMap((role) => role.members) ?? []
  return members.some(({ key }) => !local.some((own) => equal(own.key, key)))
}

/** Whether others may have signed what this home lacks. */
export async function isShared(home: PublisherHome): Promise<boolean> {
  return (await isUnsynced(home.publisher, 'statements')) || (await hasOtherSigners(home))
}

/** Whether this home created the network, has all its keys and has never met a peer. */
export async function isOnlySource(home: PublisherHome): Promise<boolean> {
  const { publisher, authority } = home
  if (authority.trustState.trust === null || (await hasMetPeers(publisher))) return false
  return !(await isShared(home))
}
