/** A network in which CI does the daily work, so that the owner's home falls behind. */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import type { TestContext } from 'brittle'
import { noop } from '../../../lib/core/base/noop.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { listKeys } from '../../../lib/publisher/keys/key-store.ts'
import { saveLastNetwork } from '../../../lib/publisher/home/last-network.ts'
import { markSynced, recoverRestoredHome } from '../../../lib/publisher/home/restored-home.ts'
import { homeEndpoint } from '../../../lib/publisher/network/home-address.ts'
import { withSession } from '../../../lib/publisher/network/peer-session.ts'
import type { PublisherPeer } from '../../../lib/publisher/network/publisher-peer.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { startSeeding } from '../../../lib/publisher/operations/seed.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { requireAuthority } from '../../../lib/publisher/trust-store.ts'
import { nodePair } from '../core/statements.ts'
import { makeReport } from '../publisher/dashboard/samples.ts'
import { InProcessCli, loopback } from './in-process-cli.ts'
import { PrivateTeam } from './private-team.ts'

export const words = (text: string): string[] => text.split(' ').filter((word) => word !== '')

export async function stateOf(home: string): Promise<TrustState> {
  return (await requireAuthority(openContext(home, {}))).trustState
}

/** Runs `work` while a home seeds, and reports a status as a server would. */
export async function withSeeder<T>(
  home: string,
  work: (address: string, peer: PublisherPeer) => Promise<T>
): Promise<T> {
  const publisher = openContext(home, {})
  const out = { progress: noop, detail: noop, warn: noop, note: noop, id: () => '' }
  const operation = { out, signal: new AbortController().signal, timeoutMs: null, dryRun: false }
  const place = { peers: [], bootstrap: 'none', host: '127.0.0.1', port: null } as const
  const network = { ...place, identity: null }
  const options = { publisher, authority: await requireAuthority(publisher), network }
  return await withSession(operation, options, async (session) => {
    await startSeeding(operation, session)
    const gossip = session.peer.gossip!
    gossip.names.report({ pair: nodePair(0), read: () => makeReport() })
    return await work(gossip.address()!, session.peer)
  })
}

export class OutdatedNetwork {
  readonly team: PrivateTeam
  readonly #ports = new Set<number>()
  #copies = 0
  #versions = 0

  private constructor(team: PrivateTeam) {
    this.team = team
  }

  /** The owner `a` releases `first`, sets PASSWORD, gives `ci` every role, and then does no more. */
  static async create(t: TestContext): Promise<OutdatedNetwork> {
    const network = new OutdatedNetwork(await PrivateTeam.create(t))
    const { team } = network
    const join = await team.initSolo()
    await team.newKeys('ci', 'next')
    writeFileSync(team.file('value'), 'secret')
    writeFileSync(team.file('values'), 'PASSWORD=new\nOTHER=1\n')
    const roles = ['root', 'release', 'enrol'].map((role) => `--add ${role}=file:ci.card`)
    await network.decide('a', `trust propose ${roles.join(' ')} --need root=1 --allow-split`)
    await network.decide('a', 'env set PASSWORD file:value')
    await network.release('a', 'first')
    await network.release('a', 'early', '--channel pr-1')
    await team.must('ci', 'join', join, ...loopback)
    network.#shareStatements(team.person('a').home, team.person('ci').home)
    await saveLastNetwork(openContext(team.person('a').home, {}), {
      bootstrap: 'none',
      host: '127.0.0.1'
    })
    return network
  }

  /** Signs and commits offline. */
  async decide(signer: string, command: string) {
    return await this.team.must(signer, ...words(`${command} --alone -o file:last.req`))
  }

  async release(signer: string, label: string, flags = '--plan fast') {
    this.team.writeSite(`1.0.${this.#versions++}`, 10)
    const command = `release file:site --label ${label} --nodes 1 --no-patches --alone ${flags}`
    return await this.team.must(signer, ...words(command))
  }

  /** What CI does while the owner is away, in an order and amount that the seed decides. */
  async playHistory(seed: number): Promise<{ readonly paused: string }> {
    const { team } = this
    const random = new SeededRandom(seed)
    const card = team.file('me.card')
    await team.must('a', 'keys', 'card', '--label', 'me', '-o', card)
    const [me] = await listKeys(openContext(team.person('a').home, {}))
    const key = toZ32(me!.key)
    writeFileSync(team.file('plan.json'), JSON.stringify({ endorse: { key, name: 'audit' } }))
    let paused = ''
    const daily = [
      () => this.release('ci', `daily-${this.#versions}`),
      () => this.release('ci', 'preview', '--channel pr-1'),
      () => this.decide('ci', 'env set PASSWORD file:value'),
      () => this.decide('ci', 'trust propose --allow-split')
    ]
    const steps = [
      ...daily,
      ...daily.filter(() => random.next() < 0.5),
      () => this.decide('ci', 'env set TOKEN file:value'),
      () => this.decide('ci', 'era announce mesh'),
      () => this.release('ci', 'candidate', '--channel staging'),
      () => this.release('ci', 'audited', '--channel audit --plan file:plan.json'),
      () => team.must('ci', ...words('invite --slots 4 --alone -o file:ci.invite')),
      () =>
        this.decide(
          'ci',
          `trust propose --add build=us=${card} --need build=0 --add beacon=${card} --allow-split`
        ),
      async () => {
        paused = String((await this.release('ci', 'paused', '--channel beta'))['release'])
        await this.decide('ci', 'pause paused')
      }
    ]
    const order = steps.map((step) => ({ step, rank: random.next() }))
    for (const { step } of order.toSorted((a, b) => a.rank - b.rank)) await step()
    await this.release('ci', 'last')
    cpSync(team.file('site'), team.file('last'), { recursive: true })
    await team.must('ci', ...words('pause last -o file:pause.req'))
    await team.must('ci', ...words('sign file:pause.req -o file:pause.sig'))
    team.writeSite('2.0.0', 10)
    await team.must('a', ...words('pack file:site --no-patches -o file:site.pack'))
    return { paused }
  }

  /** A copy of the owner's home, as it was left or with all that CI has signed. */
  async owner(age: 'current' | 'outdated'): Promise<InProcessCli> {
    const { home, passphrase } = this.team.person('a')
    const copy = await this.#copy(home)
    if (age === 'current') this.#shareStatements(this.team.person('ci').home, copy)
    // It stands for the home itself, which does not know that it is behind, and not for a backup.
    const publisher = openContext(copy, {})
    await recoverRestoredHome(publisher)
    for (const part of ['statements', 'feeds'] as const) await markSynced(publisher, part)
    return new InProcessCli(copy, passphrase)
  }

  /** Runs `work` beside a peer of its own, which has CI's statements and files. */
  async withPeer<T>(work: (address: string) => Promise<T>): Promise<T> {
    return await withSeeder(await this.#copy(this.team.person('ci').home), work)
  }

  /** A home's port follows from its path. Copies that shared one could find each other's peers. */
  async #copy(home: string): Promise<string> {
    const copy = this.team.file(`copy-${this.#copies++}`)
    cpSync(home, copy, { recursive: true })
    const { port } = await homeEndpoint(openContext(copy, {}), null)
    if (this.#ports.has(port)) return await this.#copy(home)
    this.#ports.add(port)
    return copy
  }

  #shareStatements(from: string, to: string): void {
    mkdirSync(`${to}/trusted`, { recursive: true })
    cpSync(`${from}/trusted`, `${to}/trusted`, { recursive: true })
  }
}
