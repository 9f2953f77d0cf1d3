import test from 'brittle'
import { MIB } from '../../../../lib/core/base/units.ts'
import { surplusRescues } from '../../../../lib/host/container/rescue.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'

test('the newest and the largest copy of every path outlast any number of restarts', (t) => {
  const lost: string[] = []
  let mostKept = 0
  for (let seed = 0; seed < 200; seed++) {
    const random = new SeededRandom(seed)
    const largest = new Map<string, number>()
    let rescues: { readonly sizes: ReadonlyMap<string, number> }[] = []
    for (let start = 0; start < 40; start++) {
      const paths = ['orders.log', 'db', 'uploads'].filter(
        (_, rare) => random.next() < 0.8 / 3 ** rare
      )
      const sizes = new Map(paths.map((path) => [path, Math.ceil(random.next() ** 9 * 900 * MIB)]))
      for (const [path, bytes] of sizes) largest.set(path, Math.max(bytes, largest.get(path) ?? 0))
      const all = [...rescues, { sizes }]
      const surplus = surplusRescues(all)
      rescues = all.filter((one) => !surplus.includes(one))
      mostKept = Math.max(mostKept, rescues.length)
      for (const [path, bytes] of largest) {
        const newest = all.findLast((one) => one.sizes.has(path))
        const hasBoth =
          rescues.some((one) => one === newest) &&
          rescues.some((one) => one.sizes.get(path) === bytes)
        if (!hasBoth) lost.push(`seed ${seed}: ${path}`)
      }
    }
  }
  t.alike([lost, mostKept], [[], 8])
})
