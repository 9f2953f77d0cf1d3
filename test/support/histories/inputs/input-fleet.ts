/** A fleet with all that the events of operators, signers and programs act on. */
import { DAY } from '../../../../lib/core/base/units.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { selectRecords } from '../../../../lib/net/offline/select-records.ts'
import { AppHost } from '../app-host.ts'
import type { HardHistory } from '../hardships.ts'
import type { Process } from '../network.ts'
import type { Published } from '../published.ts'
import { NodeHost, Server, type ServerWorld } from '../server.ts'
import { World } from '../world.ts'
import { Eras } from './eras.ts'
import { LibraryUser } from './library-user.ts'
import { OperatedApp, operatedApp } from './operated-app.ts'
import { keys, Signers } from './signers.ts'

export type Undo = () => Promise<unknown> | void

interface Pending {
  readonly atMs: number
  /** It waits until this machine runs. */
  readonly host: AppHost | null
  readonly mayStand: boolean
  readonly undo: Undo
}

export class InputFleet extends World {
  readonly signers = new Signers(this)
  readonly eras = new Eras(this)
  /** Slots may vote, and are old enough for that. */
  readonly membership = {
    inviteFields: { rights: 1 },
    certificateFields: { issuedMs: this.network.nowMs - DAY }
  }
  sideReleases: readonly Published[] = []
  /** What differs about the next release. */
  nextRelease: {
    readonly change: (body: Release) => Partial<Release>
    readonly note: (release: Published) => unknown
  } | null = null
  protected pending: Pending[] = []

  constructor(history: HardHistory) {
    super(history)
    this.team.adapt = (body, { number }) => ({
      ...body,
      // Every third build has a new major version, and a rollback has the label of its files.
      label: `${1 + Math.floor(number / 3)}.${number % 3}.0`,
      ...this.nextRelease?.change(body)
    })
    this.team.onSign = (release) => {
      this.nextRelease?.note(release)
      this.nextRelease = null
      release.isRestricted ||= this.eras.height > 0 && this.eras.lacks(release)
    }
  }

  get daemons(): readonly NodeHost[] {
    return this.network.hosts.filter((host) => host instanceof NodeHost)
  }

  protected get running(): readonly AppHost[] {
    return this.network.hosts
      .filter((host) => host instanceof AppHost)
      .filter(({ process }) => process)
  }

  override createApp(server: Server): OperatedApp {
    return new OperatedApp(server, this)
  }

  override async equip(server: Server, _process: Process) {
    const needsReleaseCommand = async (op: number, name: string) =>
      this.checker.find(name)!.hasCommand && operatedApp(server).needsReleaseCommand(op)
    const group = operatedApp(server).hookPort
    return { deps: { group, eras: this.eras.ports, needsReleaseCommand }, options: {} }
  }

  forFollowers(own: ServerWorld): Partial<ServerWorld> {
    return {
      createApp: (follower) => new OperatedApp(follower, own),
      equip: (follower, process) => this.equip(follower, process)
    }
  }

  override async join(prepare?: (server: Server) => void): Promise<void> {
    await super.join((server) => {
      server.enrol(this.membership)
      prepare?.(server)
    })
  }

  async addLibraryUser(on: 'member' | 'follower', shipped?: Published): Promise<void> {
    const user = new LibraryUser(this, this.checker.isOpen ? 'member' : on)
    user.side = this.team.laptop.side
    await user.boot(shipped)
  }

  protected schedule(pending: Pending): void {
    this.pending.push(pending)
    this.checkAt(pending.atMs)
  }

  /** Runs a task of a simulated program in the background. */
  later(task: () => Promise<void>): void {
    this.network.after(0, () => void task().catch((error: unknown) => this.onFatal(error)))
  }

  /** Stops a machine that will come back. */
  async takeDown(host: AppHost): Promise<void> {
    this.checker.observe()
    if (host instanceof Server && host.role === 'server') {
      await this.stop(host, true)
      this.checker.onUnreachable(host)
    } else if (host instanceof NodeHost) await host.stop(true)
    else await (host as LibraryUser).stop()
    this.checker.onDeparture(host)
  }

  async keepDown(host: NodeHost | LibraryUser, forMs: number): Promise<void> {
    await this.takeDown(host)
    const undo = async () => await host.boot()
    this.schedule({ atMs: this.network.nowMs + forMs, host: null, mayStand: false, undo })
  }

  /** Returns how to connect it again. */
  cutOff(host: AppHost): () => void {
    const set = (isCutOff: boolean): void => {
      host.isCutOff = isCutOff
      host.wishes.obstacles[isCutOff ? 'add' : 'delete']('no peers')
      this.network.rewire()
    }
    if (host instanceof Server) this.checker.onUnreachable(host)
    else this.checker.find(host.runs)?.lost.add(host)
    set(true)
    return () => set(false)
  }

  /** A bundle from the publisher, with the files of the newest release that is not known to be bad. */
  async importBundle(host: NodeHost, isMirror = false): Promise<void> {
    const source = this.team.laptop.process
    if (source === null) return
    const { authority, pool, clock } = host.process!
    for (const record of selectRecords(source, null)) {
      if (record[0] === 1) pool.offer(record, clock.wallMs())
      else await authority.intake(record, 'import')
    }
    const { releases } = this.checker
    const carried = isMirror ? releases : releases.filter((one) => !one.isStopped).slice(-1)
    for (const { tree } of carried) host.trees.add(tree)
    if (isMirror) return
    for (const { tree } of carried) host.imported.add(tree)
    await host.node!.onImported(carried.map(({ name }) => name))
  }

  async attest(release: Published): Promise<void> {
    await this.team.openLaptop()
    release.attesters.add(keys.builders[0])
    await this.signers.attest(release, keys.builders[0], release.build.artifact.treeDigest)
  }

  /** No count of votes passes without a yes. */
  onVote(host: AppHost, release: Published, choice: string): void {
    if (choice === 'yes' && host.role === 'server') release.awaits.delete('votes')
  }

  beginEra(): void {
    const { eras, checker } = this
    eras.height = 1
    this.log('the era begins')
    for (const host of this.running) if (host instanceof LibraryUser) host.node!.count('height', 1)
    for (const release of [...checker.releases, ...this.sideReleases]) {
      release.lacksEra = eras.lacks(release)
      release.isRestricted ||= release.lacksEra
    }
  }

  /** The library's part ends with the event, so a program's start is judged when it gets its turn. */
  onTurn(user: LibraryUser, release: Published): void {
    const { checker } = this
    this.log(`${user.name} gets its turn for ${release.seq}`)
    this.count(`a library ${user.role === 'server' ? 'member' : 'follower'} gets a turn`)
    checker.observe()
    checker.checkSwitch(user, release, [user])
    if (user.platform !== 'linux-x64') checker.fail('operator', `${user.name} has another platform`)
  }
}
