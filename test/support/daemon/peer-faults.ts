// The rule: no fault elsewhere halts a good release, and a bad one is still halted on its first node.
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { sampleItems } from '../../../lib/core/base/collections.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { metric, PeerFleet, peerTest, type Member, type World } from './peer-fleet.ts'

type Fault = (random: SeededRandom) => Partial<World> & { readonly demand?: (ms: number) => number }

const everyone = [0, 1, 2, 3, 4, 5]

const faults: Readonly<Record<string, Fault>> = {
  'a third of the members unreachable'(random) {
    const lost = sampleItems(random, everyone, 2)
    // Half of the time, they are lost only during the rollout.
    const fromMs = (random.next() - 0.5) * 10 * MINUTE
    const isSilent = random.next() < 0.5
    return {
      passes: (tester, canary, ms) =>
        ms < fromMs || ![tester, canary].some(({ index }) => lost.includes(index)),
      isCutOff: ({ index }) => isSilent && lost.includes(index)
    }
  },
  'testers whose operators decline'(random) {
    // The first member is the canary.
    return { declines: sampleItems(random, everyone.slice(1), 2) }
  },
  'one lying tester'(random) {
    const [liar] = sampleItems(random, everyone.slice(1), 1)
    return { passes: (tester, canary) => tester.index !== liar || !canary.isNew }
  },
  'a network-wide lull'(random) {
    const fromMs = (random.next() * 8 - 2) * MINUTE
    const untilMs = fromMs + MINUTE * 90 ** random.next()
    const left = Math.max(0, random.next() - 0.5)
    return {
      isOpen: random.next() < 0.25,
      demand: (ms) => (ms >= fromMs && ms < untilMs ? left : 1)
    }
  }
}

/** Each start needs up to two minutes to find peers, readings are noisy, and 2 % of tests fail. */
function fleetWith(fault: Fault, seed: number, isBad: boolean): PeerFleet {
  const random = new SeededRandom(seed)
  const { demand = () => 1, passes = () => true, ...rest } = fault(random)
  const startsMs = Array.from({ length: 17 }, () => SECOND * 120 ** random.next())
  const works = ({ isNew, uptimeMs, index, upgrades, rollbacks }: Member): boolean =>
    !(isBad && isNew) && uptimeMs > startsMs[(3 * index + upgrades + rollbacks) % startsMs.length]!
  const world: World = {
    ...rest,
    members: everyone.length,
    keys: { ...metric(), ...peerTest },
    reading: (node, ms) => (works(node) ? 100 * demand(ms) * (0.2 + 1.6 * random.next()) : 0),
    passes: (tester, canary, ms) =>
      works(canary) && passes(tester, canary, ms) && random.next() > 0.02
  }
  return new PeerFleet(isBad ? { ...world, isOpen: false } : world, seed)
}

export function testPeerFaults(good: number, bad: number): void {
  for (const [name, fault] of Object.entries(faults)) {
    test(
      `${good} good and ${bad} bad releases with ${name}`,
      { timeout: 10 * MINUTE },
      async (t) => {
        const wrong: string[] = []
        for (let seed = 1; seed <= good + bad; seed++) {
          const isBad = seed > good
          const fleet = fleetWith(fault, seed, isBad)
          const result = `${await fleet.rollOut()} on ${fleet.upgraded}`
          if (result !== (isBad ? 'halted on 1' : 'completed on 6'))
            wrong.push(`seed ${seed}: ${result}; ${fleet.canary.text}`)
        }
        t.alike(wrong, [])
      }
    )
  }
}
