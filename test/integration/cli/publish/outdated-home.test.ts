// A command gives the same result from an outdated home as from a current one, refuses, or warns.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { heldRecords } from '../../../../lib/core/trust/private/held-records.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { useFastKeyDerivation, type InProcessCli } from '../../../support/cli/in-process-cli.ts'
import { scenarios, type Scenario } from '../../../support/cli/outdated-commands.ts'
import { OutdatedNetwork, stateOf, words } from '../../../support/cli/outdated-network.ts'

useFastKeyDerivation()

const seed = Number(process.env['TEST_SEED'] ?? 1)
/** The commands mostly wait for their peer. */
const parallel = 6

/** `TEST_COMMANDS` is a list or `all`. Without it, the seed selects every third command. */
function isSelected(name: string, index: number): boolean {
  const list = process.env['TEST_COMMANDS']
  if (list === undefined) return (index + seed) % 3 === 0
  return list === 'all' || list.split(',').includes(name)
}

/** Writes bytes as the JSON output does. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return toZ32(value)
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, plain(one)]))
}

/** Hides what differs between any two runs: times, paths, its peer, and ids that the history does not have. */
function normalise(value: unknown, history: string): unknown {
  return JSON.parse(JSON.stringify(plain(value)), (key, one: unknown) => {
    if (typeof one === 'number') return one > 1e12 || /ageMs|AgeMs/.test(key) ? 'time' : one
    if (typeof one !== 'string') return one
    if (/^[a-z0-9]{20,}$/.test(one)) return history.includes(one) ? one : 'new'
    return one.replaceAll(/copy-\d+/g, 'copy').replace(/^peer \w{8}$/, 'peer')
  })
}

/** What the home has signed, and who can read private releases now. */
function signedSince(before: TrustState, after: TrustState) {
  const statements = [...after.held.values()]
    .filter(({ parsed }) => parsed.tag !== 'other' && !before.held.has(toHex(parsed.known.id)))
    .map(({ parsed, status }) => ({ tag: parsed.tag, status: status.tag, ...parsed.known.body }))
  const [newest] = heldRecords(after)
  const record = newest?.read()
  const readers = [newest?.generation, record?.signers.length, record?.invites.length]
  return { statements: statements.toSorted((a, b) => a.tag.localeCompare(b.tag)), readers }
}

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>) {
  const queue = [...items]
  const drain = async () => {
    for (let item = queue.shift(); item !== undefined; item = queue.shift()) await work(item)
  }
  await Promise.all(Array.from({ length: parallel }, drain))
}

test(`commands of an outdated home, seed ${seed}`, { timeout: 900_000 }, async (t) => {
  const network = await OutdatedNetwork.create(t)
  const { team } = network
  const { paused } = await network.playHistory(seed)
  const fleet = await stateOf(team.person('ci').home)
  const history = JSON.stringify(plain([...fleet.held.values()].map(({ parsed }) => parsed.known)))
  const commands = Object.entries(scenarios).filter(([name], index) => isSelected(name, index))
  const argsOf = ({ home }: InProcessCli, name: string, { args }: Scenario): string[] =>
    [...team.expandPaths(...words(`${name} ${args.replace('PAUSED', paused)}`)), '-y'].map((arg) =>
      arg.replace(/^own:/, `${home}/`)
    )

  const run = (age: 'current' | 'outdated', name: string, scenario: Scenario) =>
    network.withPeer(async (address) => {
      const cli = await network.owner(age)
      const seeds = /^(release|promote|rollback|commit)$/.test(name) ? ['--seeds', '1'] : []
      const args = [...argsOf(cli, name, scenario), ...seeds, '--peers', address]
      if (scenario.until !== undefined) {
        await (
          await cli.start(scenario.until, ...args)
        )()
        return { exit: 0, stderr: '', result: (await stateOf(cli.home)).trust?.body.version }
      }
      const { exit, lines, stderr } = await cli.run(...args, '--json')
      const { code, data } = lines.at(-1) ?? {}
      const signed = signedSince(fleet, await stateOf(cli.home))
      return { exit, stderr, result: normalise({ code, data, signed }, history) }
    })

  await inParallel(commands, async ([name, scenario]) => {
    const [current, outdated] = await Promise.all([
      run('current', name, scenario),
      run('outdated', name, scenario)
    ])
    t.is(current.exit, scenario.exit ?? 0, `${name} from a current home: ${current.stderr}`)
    t.alike(outdated.result, current.result, `${name} gives the same result: ${outdated.stderr}`)
  })

  for (const [name, scenario] of commands.filter(([, { signs }]) => signs)) {
    const cli = await network.owner('outdated')
    const { stderr } = await cli.run(...argsOf(cli, name, scenario), '--alone')
    t.ok(stderr.includes('no peer was asked, so this home may lack'), `${name} --alone warns`)
  }
})
