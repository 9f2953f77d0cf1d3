// One real node each, fed by bundles. `npm run suite -- long` has the same on fleets.
import test, { type TestContext } from 'brittle'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { OfflineNode, OfflinePublisher } from '../../support/cli/offline-nodes.ts'
import { plan } from '../../support/fleet/test-fleet.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'

useFastKeyDerivation()

const options = { timeout: 240_000 }

/** `/N` sets the block height. Every answer names the era in force. */
const chainApp = `import { createServer } from 'node:http'
import { ota } from 'upswell/app'
const serve = () => send('OTA_STATE', 'primary')
const release = () => send('OTA_STATE', 'released')
const { send, era } = ota({ takeover: serve, resume: serve, release, drain: () => process.exit(0) })
createServer(({ url }, response) => {
  if (url !== '/healthz') era.count('height', Number(url.slice(1)))
  response.end(era.current() ?? 'none')
}).listen(Number(process.env.PORT), '127.0.0.1', () => {
  send('OTA_STATE', 'idle')
  send('READY', 1)
})
`

async function createNetwork(t: TestContext) {
  const publisher = await OfflinePublisher.create(await t.tmp())
  publisher.plan = plan
  const { signers } = publisher
  const node = await OfflineNode.create(t, publisher.joinString)
  const transfer = async (): Promise<void> => {
    await signers.must('a', 'export', '-o', 'file:now.bundle')
    const { exit, stderr } = await node.command('import', signers.file('now.bundle'))
    if (exit !== 0) throw new Error(`import: ${stderr}`)
  }
  const commit = async (name: string, ...signatures: readonly string[]): Promise<void> => {
    await signers.must('a', 'commit', `file:${name}.req`, ...signatures, '--alone')
  }
  return { publisher, signers, node, transfer, commit }
}

test('after a signer is replaced, a node installs what the new one signs', options, async (t) => {
  const { publisher, signers, node, transfer, commit } = await createNetwork(t)
  await publisher.release('1.0.0')
  await transfer()
  node.run(t)
  await node.until(({ running, state }) => running?.label === '1.0.0' && state === 'idle')

  await signers.newKeys('b')
  const changes = ['root', 'release', 'brake'].flatMap((role) =>
    `--drop ${role}=a --add ${role}=file:b.card`.split(' ')
  )
  await signers.must('a', 'trust', 'propose', ...changes, '-o', 'file:t2.req')
  await commit(
    't2',
    ...(await signers.sign('t2', 'a', 'b')),
    ...(await signers.sign('r1.0.0', 'b'))
  )
  await transfer()
  const rotated = await node.until(({ trust }) => trust?.version === 2)
  t.is(rotated.running?.label, '1.0.0')

  const file = signers.file('build-1.0.0/ota.json')
  writeFileSync(file, readFileSync(file, 'utf8').replaceAll('1.0.0', '2.0.0'))
  await signers.must('a', 'pack', 'file:build-1.0.0', '-o', 'file:r2.pack')
  const flags = ['--plan', 'file:plan.json', '--kind', 'code', '-o', 'file:r2.req']
  await signers.must('a', 'propose', 'file:r2.pack', ...flags)
  const refused = await signers.run('a', 'sign', 'file:r2.req', '-o', 'file:r2.a.sig')
  t.not(refused.exit, 0, 'the former signer can no longer sign')
  await commit('r2', ...(await signers.sign('r2', 'b')))
  await transfer()
  await node.until(({ running }) => running?.label === '2.0.0')
})

test('an app switches era at the block that the signers set', options, async (t) => {
  const { publisher, signers, node, transfer, commit } = await createNetwork(t)
  const tree = signers.file('chain')
  await makeTree(tree, 'chain', { eras: ['mesh-2'] })
  writeFileSync(join(tree, 'server.mjs'), chainApp)
  await publisher.commit('r1', tree)
  await signers.must('a', 'era', 'announce', 'mesh-2', '-o', 'file:announce.req')
  await commit('announce', ...(await signers.sign('announce', 'a')))
  await transfer()
  node.run(t)
  const { eras } = await node.until(({ running, state }) => running !== null && state === 'idle')
  t.alike([eras[0]?.name, eras[0]?.phase, eras[0]?.supported], ['mesh-2', 'announced', true])

  const date = '--at-counter height:100 --force --bootstrap none --timeout 1s -o file:date.req'
  await signers.must('a', 'era', 'date', 'mesh-2', ...date.split(' '))
  await commit('date', ...(await signers.sign('date', 'a')))
  await transfer()
  await node.until((status) => status.eras[0]?.phase !== 'announced')
  const [, address] = /tcp:([\d.:]+)/.exec(readFileSync(join(node.home, 'ota-node.toml'), 'utf8'))!
  const eraAt = async (height: number): Promise<string> =>
    await (await fetch(`http://${address}/${height}`)).text()
  t.is(await eraAt(99), 'none')
  // The date may still be on its way to the app.
  while ((await eraAt(100)) !== 'mesh-2') await delay(100)
  await node.until((status) => status.eras[0]?.phase === 'active')
  t.is(await eraAt(101), 'mesh-2')
})
