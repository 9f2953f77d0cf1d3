import type { Bytes } from '../../../base/bytes.ts'
import { OtaError, isOtaError } from '../../../base/errors.ts'
import { noop } from '../../../base/noop.ts'
import type { Disk } from '../../../base/ports.ts'
import { Pool } from '../../../crowd/pool.ts'
import { callDaemon } from '../../../control/client.ts'
import { EvidenceStore } from '../../../replica/evidence-store.ts'
import type { Value } from '../../frame/output.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { controlSocket, homeOf } from '../home.ts'
import { readBelief } from '../offline/belief.ts'
import { readOnly } from '../offline/read-only.ts'
import { dumpOf } from './dump.ts'
import type { TrustDump } from './types.ts'

/** `ota-node trust`: prints the trust state from the daemon, or else from the home's files. */
export async function trust(context: Context): Promise<Outcome> {
  const { realDisk } = await import('../../../host/disk.ts')
  const dump = (await dumpFromDaemon(context)) ?? (await dumpFromFiles(context, realDisk()))
  // The dump is plain JSON, but its type has no index signature.
  const data = dump as unknown as Value
  context.out.result('trust', data, asciiJson(dump))
  return { data: { schema: dump.schema, source: dump.source, join: dump.join } }
}

/** Escapes all but printable ASCII, because labels and reasons are untrusted. */
function asciiJson(dump: TrustDump): string {
  return JSON.stringify(dump, null, 2).replace(/[^\n -~]/g, (unit) => {
    return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}

async function dumpFromDaemon(context: Context): Promise<TrustDump | null> {
  try {
    const response = await callDaemon(await controlSocket(context), { method: 'GET', path: '/trust' })
    return response as TrustDump
  } catch (error) {
    if (isOtaError(error, 'NO_PEERS')) return null
    throw error
  }
}

async function dumpFromFiles(context: Context, disk: Disk): Promise<TrustDump> {
  const home = homeOf(context)
  const authority = await readBelief(disk, home)
  if (authority === null) {
    throw new OtaError('TRUST_GAP', `"${home}" has no trust state yet`, {
      hint: 'specify a node home with --home DIR, or start the node with: ota-node run'
    })
  }
  const { believed } = authority
  const pool = new Pool(believed)
  const nowMs = Date.now()
  const hadDigest = (digest: Bytes): boolean => authority.hadDigest(digest)
  const options = { path: `${home}/evidence`, pool, nowMs }
  await EvidenceStore.open(readOnly(disk), noop, options)
  pool.setContext({ believed, hadDigest })
  const height = (channel: string) => authority.height(channel)
  return dumpOf({ source: 'files', believed, height, pool, feeds: null, nowMs })
}
