import test from 'brittle'
import { Authority } from '../../../../lib/core/authority/authority.ts'
import {
  backUpStatements,
  restoreStatements
} from '../../../../lib/core/authority/statement-backup.ts'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const release = signRelease(network.id, makeRelease(network.id))
const control = (fields: Parameters<typeof makeControl>[2]) =>
  signControl(network.id, makeControl(network.id, idOfStatement(release), fields))
const abort = control({ action: 'abort' })
const resume = control({ action: 'resume', resume: 1, lifts: [idOfStatement(abort)] })
const renewal = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
const statements = [network.first, renewal, release, abort, resume]

/** Opens a home, and returns the digest of its statements and whether it reported a repair. */
async function run(disk: MemoryDisk, arriving: typeof statements = []) {
  const events: string[] = []
  const options = { folder: 'home', join: toZ32(network.id), nowMs: () => testNowMs }
  const authority = await Authority.open(disk, () => {}, options)
  const deps = { disk, authority, log: (event: string) => void events.push(event) }
  await restoreStatements(deps, 'home/copy')
  const backup = backUpStatements(deps, 'home/copy')
  for (const statement of arriving) await authority.intake(wire(statement), 'test')
  await backup.close()
  return { digest: toHex(authorityDigest(authority.trustState)), events }
}

async function flipLastBit(disk: MemoryDisk, path: string): Promise<void> {
  const bytes = Uint8Array.from((await disk.read(path))!)
  bytes[bytes.length - 2]! ^= 1
  await disk.writeDurable(path, bytes)
}

test('a lost or corrupted statement is restored from the copy', async (t) => {
  const original = new MemoryDisk()
  const { digest } = await run(original, statements)
  t.alike(await run(original), { digest, events: [] }, 'an intact home needs no repair')
  for (const statement of statements) {
    const path = `home/trusted/${toZ32(idOfStatement(statement))}`
    const disk = original.fork()
    await disk.remove(path)
    t.alike(await run(disk), { digest, events: ['file-repaired'] })
    // The daemon first moves a damaged first trust aside.
    if (statement === network.first) continue
    await flipLastBit(disk, path)
    t.alike(await run(disk), { digest, events: ['file-repaired'] })
  }
})

test('a damaged copy changes nothing and is rewritten', async (t) => {
  const disk = new MemoryDisk()
  const { digest } = await run(disk, statements)
  const before = await disk.read('home/copy')
  await flipLastBit(disk, 'home/copy')
  t.alike(await run(disk), { digest, events: [] })
  t.is((await disk.read('home/copy'))?.length, before?.length)
})
