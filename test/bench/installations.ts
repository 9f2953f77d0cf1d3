import { readFlags } from '../support/flags.ts'
import { measureSpread, type Spread } from '../support/histories/updaters/audience.ts'
import { launchers } from '../support/histories/updaters/installation.ts'

/**
 * Rolls out good and bad releases to real updaters that run twice a day, on a virtual clock.
 *
 *   npm run bench -- installations [-- --size 60] [--from 1] [--seeds 20] [--readings 20]
 *
 * Each seed uses one of the three kinds of launcher, in turn.
 */
const { values } = readFlags({
  options: {
    size: { type: 'string', default: '60' },
    from: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '20' },
    readings: { type: 'string', default: '20' }
  }
})
const [size, from, readings] = [Number(values.size), Number(values.from), Number(values.readings)]

for (const isOpen of [false, true]) {
  for (const quality of ['good', 'throws at start', 'errors'] as const) {
    const results: Spread[] = []
    for (let seed = from; seed < from + Number(values.seeds); seed++) {
      const launcher = launchers[seed % launchers.length]
      results.push(await measureSpread({ seed, size, isOpen, quality, launcher, readings }))
    }
    const isGood = quality === 'good'
    const figures = results.map(({ hours, reached, phase }) =>
      isGood ? (hours ?? `(${reached} reached, ${phase})`) : reached
    )
    const missed = results.filter(({ hours, reached }) =>
      isGood ? hours === null : 5 * reached > size
    )
    const what = isGood ? 'hours to 90 %' : 'installations reached'
    const phases = isGood ? '' : `; ${[...new Set(results.map(({ phase }) => phase))].join(', ')}`
    process.stdout.write(
      `${isOpen ? 'open' : 'invited'}, ${quality}: ${missed.length} missed; ${what}: ${figures.join(' ')}${phases}\n`
    )
    if (missed.length > 0) process.exitCode = 1
  }
}
