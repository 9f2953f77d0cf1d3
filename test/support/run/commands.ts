/** The opt-in suites, which are programs of their own. */
import { suiteCatalog } from './catalog.ts'
import type { Lane } from './scheduler.ts'

export interface Command {
  /** A suite of the catalog and its arguments, or `lint`. */
  readonly line: string
  readonly lane: Lane
  /** Whether it runs on a simulated clock, and so can run beside others. */
  readonly isSimulation?: boolean
}

/** Arguments for each run of a suite. `short` runs are part of `.ci/run`. */
interface OptInSuite {
  readonly full?: readonly string[]
  readonly short?: string
  readonly lane?: Lane
  readonly isSimulation?: true
}

/**
 * By name. Those without a short run need a registry, an emulator or minutes of real time, or have
 * test files that run the same code.
 */
export const optInSuites: Readonly<Record<string, OptInSuite>> = {
  trust: { full: ['', '--of keys'], short: '--seed 20261120 --runs 300 --untimed' },
  artifact: { short: '--runs 200 --untimed' },
  wire: { short: '--messages 1000 --untimed' },
  siege: {},
  outages: {
    full: [
      '',
      '--bad --runs 200',
      '--gross --runs 300',
      '--shared --runs 96',
      '--incidents',
      '--proof --runs 300',
      '--machines --runs 300',
      '--cut-off --runs 200',
      '--words'
    ],
    short: '--runs 1',
    isSimulation: true
  },
  histories: {
    full: [
      // The default 2,000 seeds, in parts, so that a stopped run loses little.
      // Each part must reach a halt by the gate, which no seed from 1,001 to 1,799 does.
      '--from 1 --runs 400',
      '--from 401 --runs 400',
      '--from 801 --runs 600',
      '--from 1401 --runs 600',
      '--clusters --runs 200',
      '--formats --runs 500'
    ],
    short: '--clusters --runs 1',
    isSimulation: true
  },
  readings: {
    short: '--runs 1 --only gauge-12s,counter-150s,60/h,signers-4-in-turns-counter-keyless',
    isSimulation: true
  },
  mutants: { short: '--only race,trustsReports' },
  swarm: { short: '--nodes 8 --untimed', lane: 'fleet' },
  crash: { short: '--sample 2', lane: 'fleet' },
  chaos: { full: ['', '--seed 1', '--seed 2 --rendezvous'] },
  faults: {
    short: '--only power:write+home:read-only',
    lane: 'fleet'
  },
  age: { full: ['', '--untimed'] },
  slow: {},
  compat: {},
  long: {},
  seeded: {},
  encoder: {},
  install: {},
  acceptance: {
    full: [
      '',
      '--scenario verdaccio,vite',
      '--scenario rails-sidekiq --default-timers',
      '--scenario kubo --default-timers',
      '--scenario kubo-checks --default-timers',
      '--scenario nebula-checks --default-timers',
      '--scenario litecoind --default-timers',
      '--scenario operator --default-timers',
      '--scenario tor',
      '--scenario drills',
      '--scenario one-way --default-timers',
      '--scenario secrets,rollback'
    ]
  },
  clusters: {},
  containers: {},
  packages: {},
  platforms: {},
  defaults: {}
}

export function optInCommands(length: 'short' | 'full'): Command[] {
  return Object.entries(optInSuites).flatMap(
    ([name, { full = [''], short, lane = 'compute', isSimulation = false }]) => {
      const runs = length === 'full' ? full : short === undefined ? [] : [short]
      return runs.map((args) => ({ line: `${name} ${args}`.trim(), lane, isSimulation }))
    }
  )
}

/** The shell command for a line. It does not build. */
export function shellCommandOf(line: string): string {
  if (line === 'lint') return 'npm run --silent lint'
  const [name = '', ...args] = line.split(' ')
  const suite = suiteCatalog[name]
  if (suite === undefined) throw new Error(`the catalog has no suite ${name}`)
  return [suite.command, ...args].join(' ')
}
