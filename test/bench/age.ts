/**
 * Compares what the programs cost in an old network and in one with 30 releases.
 *
 *   npm run bench -- age [-- --scale 0.1,1] [--old-bin DIR] [--untimed] [--keep]
 *
 * At scale 1 the old network has 10,000 releases, 50,000 departed servers and 5,000 revoked ones.
 * Networks are created once and kept in `build/age`; delete it after a change to what homes store.
 * `--old-bin` adds a server of another version, whose cost is then part of the CI job and the
 * rollback. `--untimed` only checks that a small old network
 * works. Needs Linux and root.
 */
import { existsSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags, untimedFlag } from '../support/flags.ts'
import { enterOwnNetwork } from '../support/own-network.ts'
import { Lab } from './age/lab.ts'
import { countStatements, createNetwork, measure, type Age, type Figures } from './age/network.ts'
import { table } from './delta/report.ts'
import { run } from './delta/run-command.ts'

const { values } = readFlags({
  options: {
    scale: { type: 'string', default: '0.1,1' },
    'old-bin': { type: 'string' },
    keep: { type: 'boolean', default: false },
    ...untimedFlag
  }
})
const target = 2
const young: Age = { releases: 30, real: 12, departed: 0, revoked: 0 }
/** Past the sizes at which releases are pruned and revocations merged. */
const small: Age = { releases: 300, real: 2, departed: 100, revoked: 320 }
const kept = fileURLToPath(new URL('../../../build/age', import.meta.url))

function aged(scale: number): Age {
  if (!(scale >= 0.01 && scale <= 1.3)) throw new Error('--scale takes numbers from 0.01 to 1.3')
  const times = (count: number): number => Math.round(count * scale)
  return {
    releases: times(10_000),
    real: Math.max(young.real, times(36)),
    departed: times(50_000),
    revoked: times(5_000)
  }
}

async function figuresOf(age: Age): Promise<Figures> {
  const lab = new Lab(await mkdtemp(join(tmpdir(), 'upswell-bench-age-')))
  const template = join(kept, Object.values(age).join('-'))
  // Keeps the process alive while the product's own timers are the only ones.
  const alive = setInterval(() => undefined, 60_000)
  try {
    if (!values.untimed && existsSync(template)) await run('cp', ['-aT', template, lab.folder])
    else await createNetwork(lab, age)
    if (!values.untimed && !existsSync(template))
      await run('sh', ['-c', 'mkdir -p "${1%/*}" && cp -aT "$0" "$1"', lab.folder, template])
    // Without these files, the stores do not notice that they were copied.
    await run('find', [lab.folder, '-name', 'CORESTORE', '-delete'])
    const figures = await measure(lab, { isTimed: !values.untimed, oldBin: values['old-bin'] })
    const held = countStatements(lab, 'new')
    process.stdout.write(
      `${age.releases} releases: rolled out and back; a new server holds ${held} statements\n`
    )
    if (values.untimed && held > 100) throw new Error('a new server fetched the whole history')
    if (!values.keep) await realDisk().remove(lab.folder)
    return figures
  } finally {
    clearInterval(alive)
    await lab.close()
  }
}

async function compare(ages: readonly Age[]): Promise<void> {
  const base = await figuresOf(young)
  const rows = [...base].map(([name, value]) => [name, value.toFixed(2)])
  for (const age of ages) {
    const figures = await figuresOf(age)
    for (const row of rows) {
      const value = figures.get(row[0] ?? '') ?? NaN
      const ratio = value / (base.get(row[0] ?? '') ?? NaN)
      row.push(value.toFixed(2), `${ratio.toFixed(2)} ${ratio <= target ? 'met' : 'missed'}`)
    }
  }
  const head = ages.flatMap(({ releases }) => [
    releases.toLocaleString('en'),
    `ratio, target ${target}`
  ])
  process.stdout.write(`${table(['releases', `${young.releases}`, ...head], rows)}\n`)
}

if (!enterOwnNetwork(['ip'])) process.stdout.write('skipped: needs root and iproute2\n')
else if (values.untimed) await figuresOf(small)
else await compare(values.scale.split(',').map(Number).map(aged))
