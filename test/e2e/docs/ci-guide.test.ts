// Runs the manual's CI job and publishing script from empty homes. The only other peer is a node.
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import test from 'brittle'
import { createPublisher } from '../../../lib/publisher/api/publisher.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { openKeyPair } from '../../../lib/net/replica/identity.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { start } from '../../demo/processes.ts'
import { InProcessCli, InProcessSigners } from '../../support/cli/in-process-cli.ts'
import { readExamples } from '../../support/docs/markdown-examples.ts'
import { createFleetEnvironment } from '../../support/fleet/test-fleet.ts'
import { noise } from '../../support/core/artifact/trees.ts'
import { distPath, repoRoot } from '../../support/paths.ts'
import { reservePort } from '../../support/ports.ts'

const execute = promisify(execFile)
const [job = '', script = ''] = [
  ...readExamples('docs/releasing.md#Release from CI'),
  ...readExamples('docs/reference/library.md#Publish from JavaScript')
].flatMap((part) => (part.tag === 'block' ? [part.text] : []))
const [productionJob = ''] = readExamples('docs/production.md').flatMap((part) =>
  part.tag === 'block' && part.text.includes('$UPSWELL_KEY') ? [part.text] : []
)
const loopback = ['--bootstrap', 'none', '--host', '127.0.0.1']

test('the CI guide works as documented', { timeout: 400_000 }, async (t) => {
  const { root } = await createFleetEnvironment(t, 1)
  const signers = new InProcessSigners(root)
  const [seedPort, nodePort, appPort] = [
    await reservePort(),
    await reservePort(),
    await reservePort()
  ]
  const served = async (): Promise<string> =>
    await (await fetch(`http://127.0.0.1:${appPort}`)).text()
  const build = (version: string, prefix = ''): void => {
    signers.writeBuild('build', version, {
      listen: [{ name: 'http', default: `127.0.0.1:${appPort}` }],
      shadow: { window: 1 },
      handover: { class: 'overlap', proxy: 'bytes', warm: 1, observe: 1 }
    })
    const server = `require('http').createServer((_, r) => r.end('${version}')).listen(process.env.PORT, '127.0.0.1')`
    writeFileSync(`${root}/build/main.js`, prefix + server)
    writeFileSync(`${root}/build/data`, Buffer.concat([noise(60_000, 1), Buffer.from(version)]))
  }
  const owner = signers.person('a')
  const { join } = await owner.must(
    'init',
    '--name',
    'demo',
    '--solo',
    '--memory',
    '64MiB',
    ...loopback,
    '--port',
    `${seedPort}`
  )
  await owner.must('invite', '-o', `${root}/invite`)
  await owner.must('keys', 'export', '--label', 'me', '-o', `${root}/key`)
  const home = `${root}/node-0`
  const flags = [
    '--home',
    home,
    '--invite',
    `${root}/invite`,
    '--channel',
    'staging',
    '--port',
    `${nodePort}`
  ]
  start('ota-node', ['run', ...flags, ...loopback], { cwd: root, logFile: `${root}/node.log` })

  build('1')
  mkdirSync(`${root}/node_modules`)
  symlinkSync(repoRoot, `${root}/node_modules/upswell`)
  writeFileSync(
    `${root}/publish.mjs`,
    script.replace('HOME', owner.home).replace('PASSPHRASE', owner.passphrase)
  )
  await execute(process.execPath, ['publish.mjs'], { cwd: root })
  // A node that has only downloaded the first release would install the second without a patch.
  while ((await served().catch(() => null)) !== '1') await delay(200)

  build('2')
  const { disk, random } = openContext(owner.home, {})
  const { key } = await openKeyPair(disk, random, `${home}/daemon/keys/swarm`)
  const env = {
    PATH: process.env['PATH'],
    UPSWELL_KEY: readFileSync(`${root}/key`, 'utf8'),
    UPSWELL_PASSPHRASE: owner.passphrase,
    UPSWELL_NETWORK: String(join),
    UPSWELL_PEERS: `127.0.0.1:${nodePort}#${toZ32(key)}`
  }
  const local = job
    .replace('--bootstrap none', loopback.join(' '))
    .replaceAll('ota-publish', `node '${distPath('bin/ota-publish.js')}'`)
  const { stdout } = await execute('bash', ['-c', local], { cwd: root, env })
  t.ok(/^download +\d+ B from "1"/m.test(stdout), stdout)
  t.is(await served(), '2')
  t.ok(
    readFileSync(`${root}/node.log`, 'utf8').includes('"route":"patch"'),
    'the node used the patch'
  )

  // The production guide's job, word for word. A function adds this test's network and channel.
  const ownNetwork = `--peers "$UPSWELL_PEERS" ${loopback.join(' ')}`
  const wrapper = `ota-publish() {
    case $1 in
      join) set -- "$@" ${ownNetwork} ;;
      release) set -- "$@" ${ownNetwork} --channel staging --plan fast ;;
    esac
    node '${distPath('bin/ota-publish.js')}' "$@" --home production-home
  }`
  const repeated = await execute('bash', ['-c', `cp -r build app; ${wrapper}\n${productionJob}`], {
    cwd: root,
    env
  })
  t.ok(/complete/.test(repeated.stdout), repeated.stdout)
  for (const text of [job, productionJob]) t.ok(text.includes('--wait --allow-replaced'))

  build('3', 'process.exit(7);')
  const runner = new InProcessCli(`${root}/runner`, owner.passphrase)
  const network = ['--peers', env.UPSWELL_PEERS, ...loopback]
  await runner.must('keys', 'import', `${root}/key`)
  await runner.must('join', env.UPSWELL_NETWORK, ...network)
  const release = [
    'release',
    `${root}/build`,
    '--channel',
    'staging',
    '--plan',
    'fast',
    '--wait',
    '-y'
  ]
  // The node would dial the home's usual address.
  const absent = [
    '--port',
    `${await reservePort()}`,
    '--peers',
    `127.0.0.1:${await reservePort()}#${toZ32(key)}`,
    ...loopback
  ]
  t.is((await runner.run(...release, ...absent)).exit, 75, 'it does not publish without peers')
  // This run has only the peers that `join` saved.
  const halted = await runner.run(...release, ...loopback, '--timeout', '2m')
  t.is(halted.exit, 17)
  // The first attempt has its own lines, before the halt.
  const summary = halted.stdout.slice(halted.stdout.lastIndexOf('\nnodes '))
  t.ok(/failed.*exit status 7.*3 was halted.*3 needs a person: /s.test(summary), halted.stdout)
  t.is(summary.match(/exit status 7/g)?.length, 1, summary)
  t.absent(halted.stdout.includes('no problems are reported'), halted.stdout)
  t.is(await served(), '2')

  const publisher = createPublisher({
    home: runner.home,
    network: { peers: [env.UPSWELL_PEERS], bootstrap: [], host: '127.0.0.1' }
  })
  t.is((await publisher.wait('2', { timeoutMs: 60_000 })).result, 'completed')
  await t.exception(publisher.wait('3', { timeoutMs: 60_000 }), /was halted/)

  signers.writeBuild('build', '4', { requires: { daemon: '99' } })
  const stalled = await runner.run(...release, ...network, '--timeout', '2m')
  t.is(stalled.exit, 17)
  t.ok(/4 has stalled.* it cannot run on /.test(stalled.stderr), stalled.stderr)
})
