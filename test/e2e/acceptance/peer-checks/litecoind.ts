/**
 * Five members and a follower run Debian's litecoind from its recipe, in regtest, while a miner adds
 * blocks at random gaps. A good release completes, and a silent one that stops syncing is halted by its
 * height alone, before it reaches the follower.
 * With default timers, the gaps have Litecoin's real mean.
 */
import assert from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { repoRoot } from '../../../support/paths.ts'
import { waitFor } from '../../../support/wait.ts'
import type { Community } from '../kubo/community.ts'
import { startsOf } from '../kubo/kubo.ts'
import type { Participant } from '../kubo/participant.ts'
import { shortPlan } from './scenario.ts'

const paces = {
  real: { meanGapMs: 150 * SECOND, baselineBlocks: 6 },
  quick: { meanGapMs: 4 * SECOND, baselineBlocks: 25 }
}
/** Once MWEB is active, at height 432, a block can only be mined with a wallet's peg-in. */
const settings =
  'chain=regtest\n[regtest]\nlisten=1\ndisablewallet=1\nvbparams=mweb:4000000000:4000000001\n'

async function cli(person: Participant, ...args: readonly string[]): Promise<string> {
  return await person.exec('litecoin-cli', `-datadir=${person.path('chain')}`, ...args)
}

const heightOf = async (person: Participant): Promise<number> =>
  Number(await cli(person, 'getblockcount'))

/** Mines until `signal` aborts. Resolves once the chain has its first blocks. */
async function startMiner(miner: Participant, meanGapMs: number, signal: AbortSignal) {
  // It would otherwise learn the members' addresses, dial them, and so repair the bad release.
  miner.write('chain/litecoin.conf', `${settings}connect=0\n`)
  miner.start('litecoind -datadir=chain')
  const mine = (count: number) =>
    cli(miner, '-rpcwait', 'generatetodescriptor', `${count}`, 'raw(51)')
  await mine(300)
  const progress = { blocks: 0 }
  const mineAtRandomGaps = async (): Promise<void> => {
    for (; ; progress.blocks++) {
      await sleep(-meanGapMs * Math.log(1 - Math.random()), undefined, { signal })
      await mine(1)
    }
  }
  mineAtRandomGaps().catch((error: unknown) => assert.ok(signal.aborted, String(error)))
  return progress
}

/** The release notes each of its starts, for `startsOf`. */
function writeBuild(maintainer: Participant, version: string, flags = ''): void {
  cpSync(join(repoRoot, 'fixtures/examples/litecoind'), maintainer.path('build'), {
    recursive: true
  })
  const read = (name: string): string => readFileSync(maintainer.path(`build/${name}`), 'utf8')
  const recipe = JSON.parse(read('ota.json')) as object
  maintainer.write('build/ota.json', JSON.stringify({ ...recipe, version }))
  const script = read('start.sh').replace('exec litecoind', `exec litecoind ${flags}`)
  maintainer.write('build/start.sh', `echo ${version} >>"$DATADIR/../starts"\n${script}`)
}

export async function followChain(community: Community): Promise<void> {
  const { hasDefaultTimers, log } = community.options
  const { meanGapMs, baselineBlocks } = paces[hasDefaultTimers ? 'real' : 'quick']
  const [ana, miner] = [await community.add('ana'), await community.add('miner')]
  const members = await community.addMany('member', 5)
  const nodes = [...members, await community.add('follower')]
  const release = async (version: string, flags = ''): Promise<string> => {
    writeBuild(ana, version, flags)
    assert.match(await ana.run('ota-publish try build'), /ok +metric height/)
    const plan = hasDefaultTimers ? '' : ' --plan plan.json'
    const startMs = performance.now()
    const output = await ana.run(
      `ota-publish release build --wait --timeout 2h${plan}`,
      flags ? 17 : 0
    )
    const minutes = (performance.now() - startMs) / MINUTE
    log(`${version} ${flags ? 'was halted' : 'completed'} after ${minutes.toFixed(1)} min`)
    return output
  }
  const mining = new AbortController()
  try {
    const mined = await startMiner(miner, meanGapMs, mining.signal)
    ana.write('plan.json', JSON.stringify(shortPlan))
    const created = await ana.run('ota-publish init --name chain --solo --slots 64')
    const network = /^join +(\S+)/m.exec(created)?.[1]
    for (const [index, node] of nodes.entries()) {
      node.write('chain/litecoin.conf', `${settings}connect=${miner.site.publicAddress}\n`)
      node.configure(`[app.env]\nDATADIR = "${node.path('chain')}"\n`)
      const isMember = members.includes(node)
      if (isMember) ana.send('chain.invite', node)
      const flags = isMember ? `--invite chain.invite --slot ${index + 1}` : `--network ${network}`
      node.start(`ota-node run ${flags}`)
    }
    await release('1.0.0')
    await community.untilRunning('1.0.0', nodes)
    const wanted = mined.blocks + baselineBlocks
    await community.until('a baseline', () => mined.blocks >= wanted, 60 * MINUTE)

    assert.match(await release('1.1.0'), /judged +by metric height, verify\.peer/)
    await community.untilRunning('1.1.0', members)
    const analyses = members.map(({ status }) => status?.analysis)
    for (const analysis of analyses) log(`${analysis?.text}`)
    assert.ok(analyses.some((one) => one?.state === 'passed' && one.peerTest === 'passed'))
    assert.ok(
      analyses.every((one) => one?.attempt === 1),
      'no node has rolled back'
    )

    await community.untilRunning('1.1.0', nodes)

    // It passes its probe and the handshake, and prints no error, but connects to no peer.
    assert.match(await release('1.2.0', '-noconnect -listen=1'), /regression in metric height/)
    await community.untilRunning('1.1.0', nodes)
    const exposed = nodes.filter((node) => startsOf(node).includes('1.2.0'))
    assert.match(exposed.map(({ name }) => name).join(), /^member-\d$/)
    const tip = await heightOf(miner)
    for (const member of members)
      await waitFor(`${member.name} to catch up`, async () => (await heightOf(member)) >= tip, {
        everyMs: SECOND
      })
  } finally {
    mining.abort()
  }
}
