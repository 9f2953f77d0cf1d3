import test from 'brittle'
import { OfflinePublisher } from '../../../support/cli/offline-nodes.ts'
import { cacheDerivedKeys } from '../../../support/key-cache.ts'

test('a bundle has the content of the latest release that is not aborted', async (t) => {
  cacheDerivedKeys()
  const publisher = await OfflinePublisher.create(await t.tmp())
  const { signers } = publisher
  const exported = async (...release: string[]): Promise<unknown> =>
    (await signers.must('a', 'export', ...release, '-o', 'file:r.bundle'))['releases']
  const abort = async (label: string): Promise<void> => {
    await signers.must('a', 'abort', label, '-o', `file:stop${label}.req`)
    const answers = await signers.sign(`stop${label}`, 'a')
    await signers.must('a', 'commit', `file:stop${label}.req`, ...answers, '--alone')
  }
  const [first, second] = [await publisher.release('1.0.0'), await publisher.release('2.0.0')]
  t.alike(await exported(), [second])
  await abort('2.0.0')
  t.alike(await exported(), [first])
  t.alike(await exported('2.0.0'), [second], 'it can still be named')
  await abort('1.0.0')
  t.alike(await exported(), [], 'the aborts are exported without any content')
})
