/**
 * Follows docs/validators.md with Debian's tor, in a private Tor network of three directory authorities
 * and a relay. A good release completes, and one that casts no vote is halted on the first authority.
 * Without default timers, the rounds and the plan are shorter.
 */
import assert from 'node:assert/strict'
import { chmodSync, cpSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { matchesOutput, readExamples } from '../../../support/docs/markdown-examples.ts'
import { asExcerpt } from '../../../support/docs/people.ts'
import { repoRoot } from '../../../support/paths.ts'
import type { Community } from '../kubo/community.ts'
import { startsOf } from '../kubo/kubo.ts'
import type { Participant } from '../kubo/participant.ts'

const recipe = join(repoRoot, 'fixtures/examples/tor')
const [orPort, dirPort] = [9001, 9030]
const paces = {
  real: { roundS: 60, baselineMs: HOUR },
  quick: { roundS: 20, baselineMs: 3 * MINUTE }
}
const shortPlan = {
  policy: 1,
  prefetch: '1s',
  gate: { checkpoints: ['10s', '150s', '180s', '360s', '720s'], settle: '4s' }
}

const section = (heading: string) => readExamples(join(repoRoot, `docs/validators.md#${heading}`))

/** Creates an authority's keys, and returns the line by which the others know it. */
async function createAuthority(operator: Participant): Promise<string> {
  const address = `${operator.site.publicAddress}:${dirPort}`
  const script = `mkdir -p tor/keys && chmod 700 tor tor/keys && cd tor/keys &&
    echo passphrase | tor-gencert --create-identity-key --passphrase-fd 0 -a ${address} &&
    tor --list-fingerprint -f none --ignore-missing-torrc --DisableNetwork 1 --ORPort ${orPort} --DataDirectory ..`
  await operator.exec('sh', '-c', script)
  const read = (name: string): string => readFileSync(operator.path(`tor/${name}`), 'utf8')
  const identity = /^fingerprint (\w+)/m.exec(read('keys/authority_certificate'))?.[1]
  const fingerprint = read('fingerprint').trim().split(' ')[1]
  return `DirAuthority ${nickname(operator)} orport=${orPort} no-v2 v3ident=${identity} ${address} ${fingerprint}`
}

const nickname = ({ name }: Participant): string => name.replace('-', '')

function writeTorrc(operator: Participant, authorities: readonly string[], roundS: number): void {
  const timing = { VotingInterval: roundS, VoteDelay: roundS / 5, DistDelay: roundS / 5 }
  const lines = [
    'TestingTorNetwork 1',
    ...authorities,
    `Nickname ${nickname(operator)}`,
    `Address ${operator.site.publicAddress}`,
    `ORPort ${orPort} IPv4Only`,
    `DirPort ${dirPort}`,
    'SocksPort 0',
    'ShutdownWaitLength 0',
    'ExitRelay 0',
    'AssumeReachable 1',
    'ContactInfo operator@example.test',
    ...Object.entries(timing).flatMap(([name, seconds]) => [
      `V3Auth${name} ${seconds}`,
      `TestingV3AuthInitial${name} ${seconds}`
    ])
  ]
  operator.write('tor/torrc', `${lines.join('\n')}\n`)
  chmodSync(operator.path('tor'), 0o700)
}

/** The round of a node's newest consensus, and the authorities that have signed it. */
function consensusOf(operator: Participant, roundS: number) {
  const path = operator.path('tor/cached-consensus')
  const text = existsSync(path) ? readFileSync(path, 'utf8') : ''
  const fromMs = Date.parse(`${/^valid-after (.+)/m.exec(text)?.[1]}Z`) || 0
  return { round: fromMs / SECOND / roundS, votes: text.split('\ndirectory-signature ').length - 1 }
}

/** The release notes each of its starts, for `startsOf`. A wrong folder of the keys casts no vote. */
function writeBuild(maintainer: Participant, version: string, keys = 'keys'): void {
  cpSync(recipe, maintainer.path('build'), { recursive: true })
  const [block] = section('Declare the metrics')
  assert.ok(block?.tag === 'block')
  maintainer.write('build/ota.json', JSON.stringify({ ...JSON.parse(block.text), version }))
  const script = readFileSync(join(recipe, 'start.sh'), 'utf8').replace('/keys/', `/${keys}/`)
  maintainer.write('build/start.sh', `echo ${version} >>"$DATADIR/../starts"\n${script}`)
}

function takeOver(operator: Participant): void {
  for (const part of section('Take over a validator')) {
    if (part.tag === 'block') operator.configure(part.text.replace('/home/ops', operator.folder))
    if (part.tag === 'shown') operator.start(part.command)
  }
}

/** Starts Tor as the operators ran it before, and hands one node at a time to Upswell. */
async function found(community: Community, roundS: number, flags: string) {
  const ana = await community.add('ana')
  const authorities = await community.addMany('authority', 3)
  const nodes = [...authorities, await community.add('relay')]
  const known = await Promise.all(authorities.map(createAuthority))
  for (const node of nodes) writeTorrc(node, known, roundS)
  const before = nodes.map((node) => node.start(`DATADIR=~/tor sh ${recipe}/start.sh`))
  await ana.run('ota-publish init --name tor --solo --slots 64')
  for (const part of section('Members without keys'))
    if (part.tag === 'shown') await ana.run(part.command)
  writeBuild(ana, '1.0.0')
  ana.write('plan.json', JSON.stringify(shortPlan))
  await ana.run(`ota-publish release build --alone${flags}`)
  ana.start('ota-publish seed')
  const untilAllSign = async (): Promise<void> => {
    const { round } = consensusOf(authorities[0]!, roundS)
    await community.until('a consensus of all authorities', () =>
      authorities
        .map((one) => consensusOf(one, roundS))
        .every((one) => one.round > round && one.votes === 3)
    )
  }
  await untilAllSign()
  for (const [index, node] of nodes.entries()) {
    const isAuthority = authorities.includes(node)
    ana.send(
      isAuthority ? `validator-${index + 1}.invite` : 'relay.invite',
      node,
      'validator.invite'
    )
    before[index]!.interrupt()
    await before[index]!.exit
    takeOver(node)
    await community.untilRunning('1.0.0', [node])
    if (isAuthority) await untilAllSign()
  }
  return { ana, authorities, nodes, untilAllSign }
}

export async function followValidatorsGuide(community: Community): Promise<void> {
  const { hasDefaultTimers, log } = community.options
  const { roundS, baselineMs } = paces[hasDefaultTimers ? 'real' : 'quick']
  const flags = hasDefaultTimers ? '' : ' --plan plan.json'
  const { ana, authorities, nodes, untilAllSign } = await found(community, roundS, flags)
  const rounds = new Set<number>()
  const timer = setInterval(() => {
    for (const one of authorities) rounds.add(consensusOf(one, roundS).round)
  }, SECOND)
  const [example] = section('Release')
  assert.ok(example?.tag === 'shown')
  const release = async (version: string, keys: string, exitCode: number): Promise<string> => {
    writeBuild(ana, version, keys)
    const output = await ana.run(`${example.command} --timeout 3h${flags}`, exitCode)
    assert.ok(matchesOutput(output, asExcerpt(example.expected)), output.slice(0, 3_000))
    log(`${version} has ended with exit code ${exitCode}`)
    return output
  }
  try {
    const endMs = performance.now() + baselineMs
    await community.until('a baseline', () => performance.now() > endMs, 2 * baselineMs)

    await release('1.1.0', 'keys', 0)
    await community.untilRunning('1.1.0', nodes)
    for (const { name, status } of nodes) log(`${name}: ${status?.analysis?.text}`)
    assert.ok(
      nodes.every(({ status }) => status?.analysis?.attempt === 1),
      'no node has rolled back'
    )
    await untilAllSign()

    assert.match(await release('1.2.0', 'key', 17), /regression in metric signed/)
    await community.untilRunning('1.1.0', nodes)
    assert.equal(authorities.filter((one) => startsOf(one).includes('1.2.0')).length, 1)
    await untilAllSign()
    const span = Math.max(...rounds) - Math.min(...rounds) + 1
    assert.equal(rounds.size, span, 'every round has had a consensus')
  } finally {
    clearInterval(timer)
  }
}
