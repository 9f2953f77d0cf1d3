/**
 * Follows docs/run-a-node.md with Debian's litecoind in regtest. An operator whose node has ports and
 * flags of its own hands it to `ota-node`, adds a second node, reviews and installs a release, and
 * leaves again. Without default timers, the release gets the plan `fast`.
 */
import assert from 'node:assert/strict'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { readStatus } from '../../support/daemon/running-node.ts'
import { matchesOutput, readExamples } from '../../support/docs/markdown-examples.ts'
import { asExcerpt } from '../../support/docs/people.ts'
import { repoRoot } from '../../support/paths.ts'
import { waitFor } from '../../support/wait.ts'
import type { Community } from './kubo/community.ts'
import type { Participant } from './kubo/participant.ts'

interface Story {
  readonly community: Community
  readonly maintainer: Participant
  readonly operator: Participant
  readonly joinString: string
}

/** The operator's home directory in the page's examples. */
const exampleHome = '/home/ops'
const ownFlags = '-port=29444 -txindex'
const patience = { timeoutMs: 5 * MINUTE, everyMs: 500 }

const chainSettings = (rpcPort: number): string =>
  `chain=regtest\n[regtest]\nrpcport=${rpcPort}\ndisablewallet=1\n`

export async function followOperatorsGuide(community: Community): Promise<void> {
  const { log } = community.options
  const maintainer = await community.add('maintainer')
  const [member, operator] = [await community.add('member'), await community.add('operator')]
  const created = await maintainer.run('ota-publish init --name chain --solo --slots 64')
  const joinString = /\w{52}@1:\w{52}/.exec(created)?.[0] ?? assert.fail(created)
  const story = { community, maintainer, operator, joinString }
  maintainer.send('chain.invite', member)
  member.start('ota-node run --invite chain.invite')
  await release(story, '1.0.0')

  operator.write('.litecoin/litecoin.conf', chainSettings(29_443))
  await operator.run(`litecoind -daemon ${ownFlags}`)
  try {
    await mine(operator, 150)
    await takeOver(story)
    log('the node has taken over the chain')
    await addSecondNode(story)
    await upgrade(story)
    log('the node has upgraded')
    const tip = await mine(operator, 10)
    await follow(story, 'Leave')
    await assertChain(operator, tip)
    assert.equal(await cli(operator, 'verifychain', '4', '0'), 'true')
    await operator.refresh()
    assert.equal(operator.status, null)
    log('the operator has left with the whole chain')
  } finally {
    await operator.exec('litecoin-cli', 'stop').catch(String)
    await untilExited(operator)
  }
}

/** Types a section's commands, checks their output, and adds its settings to `ota-node.toml`. */
async function follow({ operator, joinString }: Story, section: string): Promise<string> {
  const parts = readExamples(join(repoRoot, 'docs', `run-a-node.md#${section}`))
  assert.ok(parts.length > 0, `"${section}" has no examples`)
  let output = ''
  for (const part of parts) {
    if (part.tag === 'block') operator.configure(part.text.replaceAll(exampleHome, operator.folder))
    if (part.tag !== 'shown') continue
    const command = part.command.replace('JOIN', joinString)
    if (command.startsWith('ota-node run ')) {
      const typed = operator.start(command)
      const details = typed.output
      const isDownload = command.endsWith('--level stage')
      const awaited = isDownload ? 'ready, waiting' : 'on trial'
      await waitFor('the release', () => details().includes(awaited), { ...patience, details })
      if (isDownload) await operator.stop()
      continue
    }
    output = await operator.run(command)
    assert.ok(matchesOutput(output, asExcerpt(part.expected)), `${command}\n${output}`)
    // The page says in words to wait for that.
    if (/^(?:litecoin-cli stop|ota-node quit)$/.test(command)) await untilExited(operator)
  }
  return output
}

/** The second release renames the start script, and its program announces the version. */
async function release({ community, maintainer }: Story, version: string): Promise<void> {
  const { hasDefaultTimers } = community.options
  cpSync(join(repoRoot, 'fixtures/examples/litecoind'), maintainer.path('build'), {
    recursive: true
  })
  const read = (name: string): string => readFileSync(maintainer.path(`build/${name}`), 'utf8')
  const script = `start-${version}.sh`
  const ota = { ...(JSON.parse(read('ota.json')) as object), version, start: ['sh', script] }
  maintainer.write('build/ota.json', JSON.stringify(ota))
  maintainer.write(
    `build/${script}`,
    read('start.sh').replace('"$@"', `-uacomment=${version} "$@"`)
  )
  maintainer.write('notes.txt', `Notes of ${version}`)
  const plan = hasDefaultTimers ? '' : ' --plan fast'
  await maintainer.run(`ota-publish release build --notes notes.txt --wait --timeout 40m${plan}`)
}

async function takeOver(story: Story): Promise<void> {
  const { community, operator } = story
  const tip = await cli(operator, 'getbestblockhash')
  await follow(story, 'Back up the data')
  await follow(story, 'Take over a running node')
  await community.untilRunning('1.0.0', [operator])
  await assertChain(operator, tip)
  assert.match(await cli(operator, 'getnetworkinfo'), /\(1\.0\.0\)/)
  assert.match(await follow(story, "Use the program's own commands"), /^150\s*$/m)
  await follow(story, 'Check the node')
}

async function addSecondNode(story: Story): Promise<void> {
  const { operator } = story
  const first = readFileSync(operator.path('.local/state/upswell/node/ota-node.toml'), 'utf8')
  const swarm = first.slice(0, first.indexOf('[hooks]'))
  const data = operator.path('second-chain')
  operator.write('second-chain/litecoin.conf', chainSettings(39_443))
  operator.write(
    'second/ota-node.toml',
    `${swarm}[app]\nargs = ["-port=39444"]\n[app.env]\nDATADIR = "${data}"\n`
  )
  await follow(story, 'Run several nodes')
  assert.equal(await cli(operator, `-datadir=${data}`, 'getblockcount'), '0')
  assert.equal(await cli(operator, 'getblockcount'), '150')
  await operator.run('ota-node quit --home ~/second')
  await waitFor('its stop', async () => (await readStatus(operator.path('second'))) === null)
}

async function upgrade(story: Story): Promise<void> {
  const { community, operator } = story
  const tip = await mine(operator, 50)
  await operator.stop()
  await untilExited(operator)
  operator.start(`ota-node run --network ${story.joinString} --level stage`)
  await release(story, '1.1.0')
  await community.until('the download', () => operator.status?.state === 'waiting')
  const review = await follow(story, 'See a release before it runs')
  assert.match(
    review,
    /Notes of 1\.1\.0[^]*added +start-1\.1\.0\.sh[^]*start: sh start-1\.0\.0\.sh/
  )
  assert.ok(existsSync(`${/^files +(\S+)/m.exec(review)?.[1]}/start-1.1.0.sh`), review)
  assert.ok(operator.runs('1.0.0'), 'the release waits for its operator')
  await operator.run('ota-node apply')
  await community.untilRunning('1.1.0', [operator])
  await assertChain(operator, tip)
  assert.match(await cli(operator, 'getnetworkinfo'), /\(1\.1\.0\)/)
  const archived = await operator.exec('sh', '-c', 'tar -tzf litecoin-*.tgz')
  assert.match(archived, /regtest\/blocks\/blk00000\.dat/)
  assert.doesNotMatch(archived, /litecoind\.pid/, 'the program had exited')
  assert.doesNotMatch(await operator.run('ota-node history'), /killed/)
}

/** The chain ends at `tip`, and the program has the operator's flags. */
async function assertChain(operator: Participant, tip: string): Promise<void> {
  assert.equal(await cli(operator, 'getbestblockhash'), tip)
  assert.match(await cli(operator, 'getindexinfo'), /txindex/)
  assert.match(await operator.exec('ss', '-Hltn'), /:29444 /)
}

async function cli(operator: Participant, ...args: readonly string[]): Promise<string> {
  return await operator.exec('litecoin-cli', '-rpcwait', ...args)
}

/** Returns the hash of the last block. */
async function mine(operator: Participant, count: number): Promise<string> {
  await cli(operator, 'generatetodescriptor', String(count), 'raw(51)')
  return await cli(operator, 'getbestblockhash')
}

async function untilExited(operator: Participant): Promise<void> {
  const pidFile = operator.path('.litecoin/regtest/litecoind.pid')
  await waitFor('the exit of litecoind', () => !existsSync(pidFile), patience)
}
