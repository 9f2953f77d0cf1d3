// A script that takes an app's release to its end, with a real installation that has no invite.
import { writeFileSync } from 'node:fs'
import test from 'brittle'
import { openUpdater } from '../../../../lib/library/updater/open.ts'
import { createPublisher } from '../../../../lib/publisher/api/publisher.ts'
import type { FileText } from '../../../../lib/publisher/api/types.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { refusals } from '../../../../lib/core/trust/queries/release-permission.ts'
import { fromZ32, toZ32 } from '../../../../lib/core/trust/z32.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'
import { reservePort } from '../../../support/ports.ts'
import { until } from '../../../support/wait.ts'

useFastKeyDerivation()

test('the API shows, widens, aborts and rolls back a release', { timeout: 300_000 }, async (t) => {
  const signers = await InProcessSigners.solo(t, '--port', String(await reservePort()))
  const { home, passphrase } = signers.person('a')
  const api = createPublisher({ home })
  const offline = createPublisher({ home, network: false })
  const publish = async (request: FileText) =>
    (await api.commit(request, [await api.sign(request, { passphrase })])).id
  const release = async (version: string) => {
    signers.writeBuild('build', version)
    writeFileSync(signers.file('build/ota.json'), JSON.stringify({ ota: 1, name: 'app', version }))
    const pack = await offline.pack(signers.file('build'), { patchFrom: false })
    await t.exception(offline.propose(pack, { notes: signers.file('build/ota.json') }), /is a file/)
    return await publish(await offline.propose(pack, { plan: 'intermittent' }))
  }
  await t.exception(offline.status(), /needs a network/)
  const seeder = await api.seed()
  t.teardown(() => seeder.close(), { order: -1 })
  await release('1.0.0')

  const { trustState } = await requireAuthority(openContext(home, {}))
  const network = toZ32(trustState.network)
  const updater = await openUpdater({
    network: `${network}@1:${network}`,
    folder: await t.tmp(),
    peers: [seeder.address],
    bootstrap: [],
    host: '127.0.0.1'
  })
  t.teardown(() => updater.close(), { order: -2 })
  const take = async (label: string) => {
    await until(() => updater.next?.label === label)
    await updater.apply()
    await updater.confirm()
  }
  await updater.confirm()

  const id = await release('2.0.0')
  const [waiting] = (await api.status()).rollouts
  t.alike([waiting?.id, waiting?.running], [id, 0])
  t.ok(waiting?.outlook?.includes('a tester'), waiting?.outlook ?? '')
  t.is(updater.next, null)
  await t.exception(api.widen(id, { to: 2, all: true }), /mutually exclusive/)
  await t.exception(offline.widen(id, { to: 9 }), /stage 2 to 3/)
  await t.exception(offline.abort('9.9.9'), /9\.9\.9/)
  await publish(await api.widen('2.0.0', { all: true }))
  await take('2.0.0')

  const back = await api.rollback()
  t.alike([back?.label, back?.seq], ['1.0.0', 3])
  await publish(back!)
  await take('1.0.0')
  t.is(await offline.rollback(), null)

  const last = await release('3.0.0')
  await publish(await api.abort(last, { reason: 'it is too early' }))
  const after = await requireAuthority(openContext(home, {}))
  t.is(refusals(after.trustState, fromZ32(last)).aborted.length, 1)
})
