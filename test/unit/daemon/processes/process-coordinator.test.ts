// Real coordinators on a virtual clock. The launchers and the gossip of statuses are simulated.
import test from 'brittle'
import * as fc from 'fast-check'
import { noop } from '../../../../lib/core/base/noop.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  ChannelServers,
  type OwnMembership
} from '../../../../lib/daemon/processes/open-coordinator.ts'
import { ProcessCoordinator } from '../../../../lib/daemon/processes/process-coordinator.ts'

const tickMs = 2 * SECOND
const beat = { name: 'beat', count: 1, servers: 'one', schedule: null }
const report = (cron = '* * * * *', more = {}) => ({
  ...beat,
  name: 'report',
  schedule: { cron, tz: 'UTC' },
  ...more
})

class Server {
  isUp = true
  side = 0
  skewMs = 0
  membership: OwnMembership = 'valid'
  deniesRevocation = false
  table = new Map<Server, { shared: unknown; signedMs: number }>()
  coordinator!: ProcessCoordinator
  spec: { processes: object[]; selected?: string[] }
  elected: readonly string[] = []
  leaseMs = 0
  polledMs = -Infinity
  run: { dueMs: number; endMs: number; fails: boolean } | null = null
  readonly files = new Map<string, Uint8Array>()
  readonly fleet: Fleet
  readonly key: Uint8Array

  constructor(fleet: Fleet, index: number, processes: object[]) {
    this.fleet = fleet
    this.key = Uint8Array.of(index)
    this.spec = { processes }
    this.startDaemon()
  }

  get runsBeat(): boolean {
    return this.isUp && this.elected.includes('beat') && this.fleet.nowMs < this.leaseMs
  }

  get runsReport(): boolean {
    return this.isUp && this.run !== null && this.fleet.nowMs < this.run.endMs
  }

  get faults(): string[] {
    return (this.coordinator.faults.processes ?? []).map(({ name, state }) => `${name} ${state}`)
  }

  get view(): object {
    const { run } = this
    const up = { release: 'r', slot: 'a', status: 'up', failure: null, dueMs: null }
    const failure = { code: 1, signal: null, errno: null }
    const end = this.runsReport ? {} : { status: 'ended', failure: run?.fails ? failure : null }
    return {
      active: { slot: 'a' },
      elected: this.fleet.nowMs < this.leaseMs ? this.elected : [],
      instances: [
        ...(this.runsBeat ? [{ ...up, name: 'beat' }] : []),
        ...(run === null ? [] : [{ ...up, name: 'report', dueMs: run.dueMs, ...end }])
      ]
    }
  }

  async elect(names: readonly string[], forMs: number): Promise<void> {
    this.elected = names
    this.leaseMs = this.fleet.nowMs + forMs
  }

  boot(): void {
    Object.assign(this, { isUp: true, elected: [], run: null })
    this.startDaemon()
  }

  startDaemon(): void {
    const { fleet, files } = this
    this.table = new Map()
    const monitor = Object.create(this, {
      elect: { value: this.elect.bind(this) },
      health: { value: { troubles: [] } },
      view: { get: () => this.view },
      run: { value: async (_: string, dueMs: number) => fleet.start(this, dueMs) }
    })
    this.coordinator = new ProcessCoordinator({
      clock: { steadyMs: () => fleet.nowMs, wallMs: () => fleet.nowMs + this.skewMs },
      disk: {
        read: async (p: string) => files.get(p) ?? null,
        writeDurable: async (p: string, b: Uint8Array) => files.set(p, b)
      },
      log: noop,
      home: '/home',
      monitor
    } as never)
    const servers = new ChannelServers({
      clock: { steadyMs: () => fleet.nowMs },
      statuses: () =>
        [...this.table].map(([{ key }, { shared, signedMs }]) => ({
          key,
          ageMs: fleet.nowMs - signedMs,
          report: { processes: shared } as never
        })),
      isMember: ([index = 0]) => fleet.servers[index]?.membership === 'valid',
      ownMembership: () => (this.deniesRevocation ? 'valid' : this.membership)
    })
    this.coordinator.connect({
      key: this.key,
      get isVisible() {
        return servers.mayBeElected()
      },
      hasPeers: () => fleet.peersOf(this).length > 0,
      servers: () => servers.counted(),
      poll: () => {
        this.polledMs = fleet.nowMs
        for (const peer of fleet.peersOf(this)) fleet.send(peer, this)
      },
      // A change reaches those that have polled, and only some of the others.
      refresh: () => {
        for (const peer of fleet.peersOf(this)) {
          if (fleet.nowMs - peer.polledMs < MINUTE || fleet.random() < 0.7) fleet.send(this, peer)
        }
      }
    })
  }
}

class Fleet {
  nowMs = Date.UTC(2030, 0, 1, 2, 50)
  job = { forMs: 5 * SECOND, fails: false }
  readonly servers: Server[]
  readonly runs: { server: Server; dueMs: number }[] = []
  mostAtOnce = 0
  #inTransit: { atMs: number; deliver: () => void }[] = []
  #seed: number

  constructor(count: number, processes: object[], seed = 1) {
    this.#seed = seed
    this.servers = Array.from({ length: count }, (_, i) => new Server(this, i, processes))
  }

  random(): number {
    this.#seed = (this.#seed * 48_271) % 2_147_483_647
    return this.#seed / 2_147_483_647
  }

  get faults(): string[] {
    return this.servers.flatMap((server) => (server.isUp ? server.faults : []))
  }

  peersOf(server: Server): Server[] {
    return this.servers.filter((one) => one !== server && one.isUp && one.side === server.side)
  }

  send(from: Server, to: Server): void {
    const record = { shared: from.coordinator.shared, signedMs: this.nowMs }
    const deliver = () => {
      if (record.signedMs >= (to.table.get(from)?.signedMs ?? 0)) to.table.set(from, record)
    }
    this.#inTransit.push({ atMs: this.nowMs + this.random() * 3 * SECOND, deliver })
  }

  start(server: Server, dueMs: number): void {
    if (server.runsReport) return
    server.run = { dueMs, endMs: this.nowMs + this.job.forMs, fails: this.job.fails }
    this.runs.push({ server, dueMs })
  }

  async pass(ms: number): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += tickMs) {
      for (const { atMs, deliver } of this.#inTransit) if (atMs <= this.nowMs) deliver()
      this.#inTransit = this.#inTransit.filter(({ atMs }) => atMs > this.nowMs)
      for (const server of this.servers) if (server.isUp) await server.coordinator.update()
      const counts = (['runsBeat', 'runsReport'] as const).map(
        (what) => this.servers.filter((server) => server[what]).length
      )
      this.mostAtOnce = Math.max(this.mostAtOnce, ...counts)
    }
  }
}

test('servers come and go: never two at once, and one within three minutes', async (t) => {
  const step = fc.record({
    action: fc.constantFrom('power off', 'boot', 'restart daemon'),
    server: fc.nat(4),
    seconds: fc.integer({ min: 2, max: 100 })
  })
  const history = fc.tuple(fc.integer({ min: 1, max: 1e9 }), fc.array(step, { maxLength: 8 }))
  const property = fc.property(history, async ([seed, steps]) => {
    const fleet = new Fleet(2 + (seed % 4), [beat], seed)
    await fleet.pass(30 * SECOND)
    for (const { action, server: index, seconds } of steps) {
      const server = fleet.servers[index] ?? fleet.servers.find(({ runsBeat }) => runsBeat)
      if (action === 'restart daemon') server?.startDaemon()
      else if (action === 'boot') server?.boot()
      else if (server && fleet.peersOf(server).length > 0) server.isUp = false
      await fleet.pass(seconds * SECOND)
    }
    await fleet.pass(3 * MINUTE)
    return fleet.mostAtOnce === 1 && fleet.servers.some(({ runsBeat }) => runsBeat)
  })
  await t.execution(fc.assert(property, { numRuns: 100, seed: 69 }))
})

test('each side of a partition runs it, until they meet again', async (t) => {
  const fleet = new Fleet(4, [beat])
  const running = () => fleet.servers.filter(({ runsBeat }) => runsBeat).length
  await fleet.pass(MINUTE)
  for (const server of fleet.servers.slice(2)) server.side = 1
  await fleet.pass(3 * MINUTE)
  t.is(running(), 2)
  for (const server of fleet.servers) server.side = 0
  await fleet.pass(MINUTE)
  t.is(running(), 1)
})

test('a schedule runs once for each due time, and goes on elsewhere after a loss', async (t) => {
  const fleet = new Fleet(3, [report()])
  await fleet.pass(5.5 * MINUTE)
  t.alike([fleet.runs.length, new Set(fleet.runs.map(({ server }) => server)).size], [5, 1])
  fleet.runs[0]!.server.isUp = false
  await fleet.pass(5 * MINUTE)
  const due = fleet.runs.map(({ dueMs }) => dueMs)
  t.ok(due.length >= 9 && new Set(due).size === due.length)
  t.alike([fleet.mostAtOnce, fleet.faults], [1, []])
})

test('a nightly run that is due during a change of server starts late', async (t) => {
  const fleet = new Fleet(2, [report('0 3 * * *')])
  await fleet.pass(9.5 * MINUTE)
  fleet.servers[0]!.isUp = false
  await fleet.pass(4 * MINUTE)
  t.alike(fleet.runs, [{ server: fleet.servers[1], dueMs: Date.UTC(2030, 0, 1, 3) }])
})

test('a failed run is a problem on the next holder too, until a run succeeds', async (t) => {
  const fleet = new Fleet(2, [report('*/10 * * * *')])
  fleet.job.fails = true
  await fleet.pass(11 * MINUTE)
  t.alike(fleet.faults, ['report failed'])
  fleet.servers[0]!.isUp = false
  fleet.job.fails = false
  await fleet.pass(4 * MINUTE)
  t.alike(fleet.faults, ['report failed'])
  await fleet.pass(6 * MINUTE)
  t.alike([fleet.faults, fleet.runs.length], [[], 2])
})

test('a run that outlasts its interval is not overlapped, and that is a problem', async (t) => {
  const fleet = new Fleet(2, [report()])
  fleet.job.forMs = 90 * SECOND
  await fleet.pass(2.8 * MINUTE)
  t.alike([fleet.runs.length, fleet.faults], [1, ['report skipped']])
})

test('a run whose server is lost is a problem, and is not repeated', async (t) => {
  const fleet = new Fleet(2, [report('0 3 * * *')])
  fleet.job.forMs = HOUR
  await fleet.pass(12 * MINUTE)
  fleet.servers[0]!.isUp = false
  await fleet.pass(4 * MINUTE)
  t.alike([fleet.runs.length, fleet.faults], [1, ['report lost']])
})

test('a run that was due while every server was off is missed', async (t) => {
  const fleet = new Fleet(1, [report('0 3 * * *')])
  await fleet.pass(2 * MINUTE)
  fleet.nowMs += 400 * 24 * HOUR + HOUR
  fleet.servers[0]!.boot()
  await fleet.pass(2 * MINUTE)
  t.alike([fleet.runs, fleet.faults], [[], ['report missed']])
})

test('a changed schedule has missed nothing, and a wrong clock suppresses nothing', async (t) => {
  const fleet = new Fleet(2, [report('0 12 * * *')])
  fleet.servers[1]!.skewMs = 48 * HOUR
  await fleet.pass(30 * MINUTE)
  for (const server of fleet.servers) server.spec.processes = [report('0,25 3 * * *')]
  await fleet.pass(6 * MINUTE)
  t.alike([fleet.runs.map(({ dueMs }) => dueMs), fleet.faults], [[Date.UTC(2030, 0, 1, 3, 25)], []])
})

test('only servers that select a process run it, and it is a problem if none does', async (t) => {
  const fleet = new Fleet(2, [beat, report('* * * * *', { servers: 'all' })])
  fleet.servers[0]!.spec.selected = ['web', 'report', 'typo']
  await fleet.pass(1.5 * MINUTE)
  t.alike([fleet.servers.map(({ runsBeat }) => runsBeat), fleet.runs.length], [[false, true], 2])
  fleet.servers[1]!.isUp = false
  await fleet.pass(6 * MINUTE)
  t.alike(fleet.faults, ['beat unassigned', 'typo unknown'])
})

test('a boot with a late clock repeats no run, and misses none', async (t) => {
  for (const cron of ['0 3 * * *', '55,0 2,3 * * *', '*/5 * * * *', '* * * * *']) {
    for (const lateMs of [7 * MINUTE, 40 * MINUTE, 60 * 365 * 24 * HOUR]) {
      const fleet = new Fleet(1, [report(cron, { servers: 'all' })])
      const server = fleet.servers[0]!
      await fleet.pass(10.5 * MINUTE)
      for (const skewMs of [-lateMs, -lateMs, 0]) {
        server.skewMs = skewMs
        server.boot()
        await fleet.pass(MINUTE)
      }
      const due = fleet.runs.map(({ dueMs }) => dueMs)
      t.alike([new Set(due).size, fleet.faults], [due.length, []], `${cron}, ${lateMs} ms late`)
    }
  }
})

test('the file of an older daemon also prevents a second run under a late clock', async (t) => {
  const fleet = new Fleet(1, [report('0 3 * * *', { servers: 'all' })])
  const server = fleet.servers[0]!
  await fleet.pass(11 * MINUTE)
  for (const [path, bytes] of server.files) {
    const { v, runs } = JSON.parse(Buffer.from(bytes).toString())
    server.files.set(path, Buffer.from(JSON.stringify({ v, runs })))
  }
  server.skewMs = -10 * MINUTE
  server.boot()
  await fleet.pass(15 * MINUTE)
  t.is(fleet.runs.length, 1)
})

test('a run that a clock has jumped over starts once the clock is set back', async (t) => {
  const fleet = new Fleet(1, [report('0 3 * * *', { servers: 'all' })])
  for (const skewMs of [0, 2 * HOUR, 0]) {
    fleet.servers[0]!.skewMs = skewMs
    await fleet.pass(4 * MINUTE)
  }
  t.alike([fleet.runs.length, fleet.faults], [1, []])
})

test('a holder that loses its membership hands over, and no run is repeated', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const fleet = new Fleet(2, [beat, report('52 2 * * *')], seed)
    await fleet.pass(110 * SECOND + seed * SECOND)
    fleet.servers[0]!.membership = seed % 2 === 0 ? 'revoked' : 'invalid'
    await fleet.pass(3 * MINUTE)
    const holders = fleet.servers.map(({ runsBeat }) => runsBeat)
    t.alike([holders, fleet.mostAtOnce, fleet.runs.length, fleet.faults], [[false, true], 1, 1, []])
  }
})

test('a revoked node cannot keep a process from the members', async (t) => {
  const fleet = new Fleet(2, [beat])
  await fleet.pass(MINUTE)
  Object.assign(fleet.servers[0]!, { membership: 'revoked', deniesRevocation: true })
  await fleet.pass(3 * MINUTE)
  t.ok(fleet.servers[1]!.runsBeat)
})

test('if the invite of all servers ends, one of them goes on', async (t) => {
  for (const count of [1, 3]) {
    const fleet = new Fleet(count, [beat])
    await fleet.pass(2 * MINUTE)
    for (const server of fleet.servers) server.membership = 'invalid'
    await fleet.pass(5 * MINUTE)
    t.alike([fleet.servers.filter(({ runsBeat }) => runsBeat).length, fleet.mostAtOnce], [1, 1])
  }
})
