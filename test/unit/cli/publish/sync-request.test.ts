import { cpSync } from 'node:fs'
import test from 'brittle'
import type { CommandContext } from '../../../../lib/cli/shared/program.ts'
import { chooseReach, type SyncRequest } from '../../../../lib/cli/publish/sync-request.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import {
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const refuse = () => Promise.reject(new OtaError('NO_PERMISSION', 'the file system is read-only'))

test('a restored home must connect only for a command that needs a peer', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.must('a', 'init', '--name', 'shop', '--solo', ...loopback)
  cpSync(signers.person('a').home, `${signers.folder}/copy`, { recursive: true })
  const publisher = openContext(`${signers.folder}/copy`, {})
  const authority = await requireAuthority(publisher)
  const context = { flags: { isGiven: () => false } } as unknown as CommandContext
  const reach = (request: Partial<SyncRequest>, disk = publisher.disk) =>
    chooseReach(
      context,
      { publisher: { ...publisher, disk }, authority },
      { subject: 'statements', ...request }
    )
  t.is(await reach({}, { ...publisher.disk, writeDurable: refuse }), 'none')
  t.is(await reach({}), 'known')
  t.is(await reach({ isOnlineIfNew: true }), 'asked')
  t.is(await reach({ refuses: 'if-new' }), 'asked')
})
