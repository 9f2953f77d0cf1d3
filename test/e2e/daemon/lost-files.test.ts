// Losses of several files at once, which the second copy in the home cannot make up for.
import test from 'brittle'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { upgrade } from '../../support/daemon/damage/each-file.ts'
import { Site, type SiteNode } from '../../support/daemon/damage/site.ts'
import { reservePort } from '../../support/ports.ts'

async function hasAlarm(node: SiteNode, code = 'BAD_TREE'): Promise<boolean> {
  return (await node.status())?.alarms.includes(code) === true
}

test('a node that loses several files recovers', { timeout: 600_000 }, async (t) => {
  const site = await Site.create(t)
  const { node: original, bundle: oldBundle } = await site.install()
  const bundle = await site.release('2.0.0')
  await upgrade(original, bundle, '2.0.0')
  const release = original.logged('report')?.['release']
  const tree = `versions/${String(release)}`
  await original.stop()
  const after = (script: string): SiteNode => {
    const node = site.node(original)
    execFileSync('sh', ['-ec', script], { cwd: node.home })
    return node
  }
  const recovers = async (node: SiteNode, title: string): Promise<void> => {
    await node.serves('2.0.0 has data')
    const others = node.events.filter(
      ({ event, facts }) => event === 'edge' && ![release, null].includes(facts['release'])
    )
    t.alike(others, [], title)
    await node.stop()
  }
  const loseTree = `chmod -R u+w ${tree} && rm -r ${tree} daemon/cores`

  let node = after('rm -r trusted seen digests')
  await node.start()
  t.ok(existsSync(join(node.home, 'trusted', String(release))), 'restored without a peer')
  await recovers(node, 'all statements')

  node = after(`rm trusted/${String(release)} daemon/statements`)
  await node.start()
  await node.must('import', oldBundle)
  t.not((await node.command('apply', '1.0.0', '--now')).exit, 0)
  await recovers(node, "both copies of the release's statement")

  node = after('rm -r current journal daemon/cores')
  await node.start()
  await recovers(node, 'the pointer, the journal and the store')

  node = after(`chmod u+w ${tree} && echo cache > ${tree}/added`)
  await node.start()
  await node.until('the alarm', () => hasAlarm(node, 'NOT_PERSISTED'))
  await recovers(node, 'an added file')
  t.is(node.read(`${tree}/added`), 'cache\n', 'the app may have written it')

  node = after(loseTree)
  await node.start()
  await node.until('BAD_TREE', () => hasAlarm(node))
  await node.must('import', bundle)
  await node.serves('2.0.0 has data')
  t.absent(await hasAlarm(node))
  await recovers(node, 'the tree and the store, with a bundle')

  node = after(`${loseTree} && rm daemon/keys/*`)
  const peer = site.node(original)
  await node.must('reset-identity', '--slot', '2')
  await peer.start({ port: await reservePort() })
  await node.start({ peers: [String(peer.logged('ready')?.['address'])] })
  await recovers(node, 'the tree and the store, with a peer')
  await peer.stop()

  const mirror = site.publisher.signers.file('mirror')
  await site.publisher.signers.must('a', 'export', '--mirror', mirror)
  node = after(`${loseTree} && rm -r trusted/${String(release)} daemon/statements`)
  await node.start({}, [mirror])
  await recovers(node, 'the tree, the store and the statement, with a mirror')

  node = after('echo x > daemon/keys/node && rm daemon/keys/backup')
  const error = await node.start().catch((cause: unknown) => cause)
  await node.stop()
  t.ok(isOtaError(error) && error.hint?.includes('ota-node reset-identity'))
  await node.must('reset-identity', '--slot', '3')
  await node.start()
  await recovers(node, 'both copies of the key')
})
