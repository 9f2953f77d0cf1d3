import type { Bytes } from '../../../core/base/bytes.ts'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { Pool } from '../../../core/evidence/pool.ts'
import { EvidenceStore } from '../../../net/replica/evidence-store.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { resolveHome, askDaemon } from '../paths.ts'
import { readHomeAuthority, readOnlyDisk } from '../../../net/offline/read-trust-state.ts'
import { createTrustDump } from '../../../daemon/trust-dump/create-dump.ts'
import type { TrustDump } from '../../../daemon/trust-dump/types.ts'
import { realDisk } from '../../../host/system/disk.ts'

/** `ota-node trust`: prints the trust state from the daemon, or else from the home's files. */
export async function trust(context: CommandContext): Promise<CommandResult> {
  const fromDaemon = await orNull(() => askDaemon<TrustDump>(context, '/trust'))
  const dump = fromDaemon ?? (await dumpFromFiles(context, realDisk()))
  // The dump is plain JSON, but its type has no index signature.
  const data = dump as unknown as OutputValue
  context.out.result('trust', data, asciiJson(dump))
  return { data: { schema: dump.schema, source: dump.source, join: dump.join } }
}

/** Escapes all but printable ASCII, because labels and reasons are untrusted. */
function asciiJson(dump: TrustDump): string {
  return JSON.stringify(dump, null, 2).replace(/[^\n -~]/g, (unit) => {
    return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}

async function dumpFromFiles(context: CommandContext, disk: Disk): Promise<TrustDump> {
  const home = resolveHome(context)
  const authority = await readHomeAuthority(disk, home)
  if (authority === null) {
    throw new OtaError('TRUST_GAP', `"${home}" has no trust state yet`, {
      hint: 'specify a node home with --home DIR, or start the node with: ota-node run'
    })
  }
  const { trustState } = authority
  const pool = new Pool(trustState)
  const nowMs = Date.now()
  const hadDigest = (digest: Bytes): boolean => authority.hadDigest(digest)
  const options = { path: `${home}/evidence`, pool, nowMs }
  await EvidenceStore.open(readOnlyDisk(disk), noop, options)
  pool.setContext({ trustState, hadDigest })
  const height = (channel: string) => authority.height(channel)
  return createTrustDump({ source: 'files', trustState, height, pool, feeds: null, nowMs })
}
