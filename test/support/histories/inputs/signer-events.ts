/** The commands of the signers, besides those that every history has. */
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { retirementExtension } from '../../../../lib/core/records/authority/control.ts'
import { idOf } from '../../core/statements.ts'
import type { Occasion } from './event.ts'
import { operatedApp } from './operated-app.ts'
import { floorAtService, releaseEvents, type SignerEvent } from './release-events.ts'
import { sideChannels } from './side-channels.ts'
import { keys } from './signers.ts'

/** Replaces the second signing key, or drops it. Controls and eras are signed again at once. */
async function removeSigner({ world: { team, signers } }: Occasion, added: number | null) {
  const members = signers.roles.release!.members.filter((key) => key !== team.signers[1])
  if (added !== null) members.push(added)
  if (members.length < 2) return false
  await signers.changeTrust({ release: { members, threshold: 2 } })
  team.signers = [1, members.at(-1)!]
  await signers.signAgain(['control', 'era'])
  return true
}

const controls: Readonly<Record<string, SignerEvent>> = {
  brake: {
    async play({ world, newest, step, oneOf }) {
      const { signers, network, team } = world
      const key = newest.seq === 1 || newest.blocks.size > 0 ? null : signers.nextBrakeKey()
      if (key === null) return undefined
      await team.openLaptop()
      const isLifted = oneOf([true, false])
      const forMs = isLifted ? 24 * 60 * MINUTE : Math.max(MINUTE, step.undoMs ?? 30 * MINUTE)
      const brake = {
        reason: 'other',
        severity: 0,
        evidence: new Uint8Array(32),
        note: 'wait'
      } as const
      const fields = { interval: newest.resumes, ttlS: forMs / SECOND }
      const id = await signers.signEvidence(key, newest, {
        ...fields,
        body: { tag: 'brake', brake }
      })
      const end = signers.block(newest, 'braked')
      network.after(forMs - SECOND, end)
      // It lasts that long on each node, from when the node receives it.
      if (!isLifted) return signers.endWait(newest, network.nowMs + 2 * forMs)
      return async () => await team.restart(newest, { lifts: [id] }, end)
    }
  },
  attest: { play: async ({ world, newest }) => await world.attest(newest) },
  'attest --dispute': {
    async play({ world: { signers, team }, newest }) {
      if (newest.seq === 1 || newest.blocks.size > 0) return undefined
      await team.openLaptop()
      const id = await signers.attest(newest, keys.builders[1], idOf(7))
      const end = signers.block(newest, 'disputed')
      return async () => await team.restart(newest, { lifts: [id] }, end)
    }
  },
  'widen --to': {
    async play({ world, newest }) {
      if (!newest.isStaged || newest.fixes !== null) return
      await world.team.widen()
    }
  },
  'widen --all': { play: async ({ world }) => await world.team.widenAll() },
  'resume --exclude': {
    async play({ world, newest, step }) {
      const server = world.pick(step)
      if (server === undefined || newest.seq === 1 || newest.isAborted) return
      await world.team.restart(newest, { exclude: [server.key!] })
      server.wishes.excludedFrom.add(newest)
      newest.wasRefused = true
      // Without another member, nobody can try the release.
      newest.isRestricted ||= world.checker.members.length === 1
    }
  },
  'abort --floor': {
    async play(occasion) {
      const [floor, refuse] = floorAtService(occasion)
      const { newest, world } = occasion
      if (
        newest.seq === 1 ||
        newest.isAborted ||
        world.checker.inService(world.network.hosts) === newest
      )
        return
      await world.team.abort({ floor })
      refuse()
    }
  },
  retire: {
    async play({ world, oneOf }) {
      const release = oneOf(world.sideReleases)
      if (release === undefined || release.isRestricted) return
      const { channel } = release
      const { seq } = sideChannels[channel as keyof typeof sideChannels]
      const ext = [retirementExtension({ channel, epoch: 1, seq, nextDraw: 0 })]
      await world.team.control(release, { action: 'pause', ext })
      world.signers.block(release, 'retired')
      release.isRestricted = true
    }
  },
  'restart all': {
    async play({ world }) {
      for (const server of world.checker.online) {
        if (server.node !== null) operatedApp(server).restart()
        await world.pass(20 * SECOND)
      }
    }
  },
  'stop-run everywhere': {
    async play({ world }) {
      for (const server of world.checker.online) operatedApp(server).commandHangs = true
      return () => {
        for (const host of world.daemons) operatedApp(host).commandHangs = false
      }
    }
  }
}

const access: Readonly<Record<string, SignerEvent>> = {
  invite: {
    async play({ world, oneOf }) {
      const [lag, weight] = oneOf([
        [1, 1],
        [2, 1],
        [0, 20]
      ] as const)
      const labels = lag === 0 ? [] : [{ name: 'tier', value: lag === 1 ? 'normal' : 'critical' }]
      await world.join((server) => {
        server.enrol({ invite: 2 + lag, inviteFields: { weight, labels } })
        server.lag = world.checker.isOpen ? 0 : lag
      })
    }
  },
  revoke: {
    async play({ world, step }) {
      const server = world.pick(step)
      if (server === undefined || world.checker.isOpen || server.invite !== 1) return
      await world.team.revoke([server])
      world.checker.onUnreachable(server)
      world.checker.onDeparture(server)
      server.isRevoked = true
    }
  },
  'trust propose': {
    async play({ world: { signers, checker, sideReleases, team }, oneOf }) {
      const raisesEpoch = oneOf([false, true])
      await signers.changeTrust({}, { raisesEpoch })
      if (!raisesEpoch) return
      for (const release of [...checker.releases, ...sideReleases]) {
        signers.block(release, 'of-an-earlier-epoch')
        release.isRestricted = true
      }
      await team.release({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
    }
  },
  'trust rotate': {
    async play(occasion) {
      const { team, signers } = occasion.world
      if (await removeSigner(occasion, 10 + team.trust.version))
        await signers.signAgain(['release'])
    }
  },
  'trust revoke': {
    async play(occasion) {
      const { checker, signers, team, sideReleases } = occasion.world
      if (!(await removeSigner(occasion, null))) return undefined
      const ends = [...checker.releases, ...sideReleases].map((one) =>
        signers.block(one, 'unsigned')
      )
      return async () => {
        await team.openLaptop()
        for (const end of ends) end()
        await signers.signAgain(['release'])
      }
    }
  },
  beacon: {
    async play({ world }) {
      const { signers, checker } = world
      if (signers.isBeaconRunning) return undefined
      await signers.changeTrust({ beacon: { members: [keys.beacon] } })
      signers.isBeaconRunning = checker.needsBeacon = true
      await signers.runBeacon()
      return async () => {
        signers.isBeaconRunning = checker.needsBeacon = false
        await signers.changeTrust({ beacon: { members: [] } })
      }
    }
  },
  era: {
    async play({ world, oneOf }) {
      const { eras, checker, network } = world
      if (eras.last !== null) return undefined
      const end = oneOf(['cancel', 'supported', 'lacking'] as const)
      const newest = Math.max(...checker.releases.map(({ build }) => build.number))
      if (end === 'lacking') eras.supportedFrom = newest
      await eras.sign('announce')
      return async () => {
        await eras.sign(end === 'cancel' ? 'cancel' : 'date')
        await network.run(5 * SECOND)
        if (end !== 'cancel') world.beginEra()
      }
    }
  }
}

export const signerEvents = { ...releaseEvents, ...controls, ...access }
