import test from 'brittle'
import { DAY, GIB, HOUR, MIB, MINUTE } from '../../../../lib/core/base/units.ts'
import {
  copiesToDisplace,
  copyToGiveUp,
  removalOrder,
  surplusCopies,
  type KeptCopy
} from '../../../../lib/host/deploy/state/copy-retention.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'

const copyAt = (atMs: number, more = {}): KeptCopy => ({ atMs, bytes: GIB, isHeld: false, ...more })
const at = (free: number, ...copies: KeptCopy[]) => copyToGiveUp(copies, () => free)

function afterRelease(copies: readonly KeptCopy[], copy: KeptCopy): readonly KeptCopy[] {
  const all = [...copies, copy]
  const surplus = surplusCopies(all)
  return all.filter((one) => !surplus.includes(one))
}

test("a few copies stay, among them the newest and one from before all of the last day's releases", (t) => {
  const faults: string[] = []
  for (let seed = 0; seed < 300; seed++) {
    const random = new SeededRandom(seed)
    const longestMs = [HOUR, 6 * HOUR, DAY, 9 * DAY][seed % 4] ?? 0
    const times: number[] = []
    let copies: readonly KeptCopy[] = []
    for (let atMs = 0; times.length < 60; atMs += 1 + Math.floor(random.next() ** 3 * longestMs)) {
      times.push(atMs)
      const copy = copyAt(atMs, { bytes: GIB * random.next(), isHeld: random.next() < 0.2 })
      copies = afterRelease(copies, copy)
      const firstMs = times.find((ms) => atMs - ms < DAY) ?? 0
      const unheld = copies.filter(({ isHeld }) => !isHeld)
      if (!copies.some((one) => one.atMs <= firstMs)) faults.push(`${seed}: none from before`)
      if (copies.at(-1) !== copy) faults.push(`${seed}: the newest is gone`)
      if (copies.length > 6 || unheld.length > 4) faults.push(`${seed}: too many`)
    }
  }
  t.alike(faults, [])
})

test('the copy from before a bad release outlasts its fixes, also after a weekend', (t) => {
  const badMs = 30 * DAY
  for (const waitMs of [MINUTE, 20 * HOUR, 3 * DAY]) {
    const fixes = Array.from({ length: 8 }, (_, n) => badMs + waitMs + n * 10 * MINUTE)
    const times = [0, 7 * DAY, 14 * DAY, badMs - 9 * HOUR, badMs, ...fixes]
    const copies = times.map((ms) => copyAt(ms)).reduce(afterRelease, [])
    t.ok(
      copies.some(({ atMs }) => atMs === badMs),
      `after ${waitMs} ms`
    )
  }
})

test('copies give way to the app in order, but not a held one, and not in vain', (t) => {
  const [old, first, newest] = [copyAt(0), copyAt(5 * DAY), copyAt(5 * DAY + HOUR)]
  t.alike(removalOrder([old, first, newest]), [old, newest, first])
  t.is(at(2 * GIB, old, first, newest), null)
  t.is(at(GIB, old, first, newest), old)
  t.is(at(0, first, newest), newest)
  t.alike([at(GIB, first), at(300 * MIB, first)], [null, first])
  t.is(at(0, { ...first, isHeld: true }), null)
  t.is(at(10 * MIB, { ...first, bytes: 4096 }), null)
  t.is(at(10 * MIB, first, { ...newest, bytes: 4096 })?.atMs, newest.atMs)
})

test('the last copy gives way only to an ordinary upgrade on another day', (t) => {
  const [first, second] = [copyAt(0), copyAt(HOUR)]
  const displaced = (missingBytes: number, nowMs: number, isUrgent = false) =>
    copiesToDisplace([first, second], { missingBytes, nowMs, isUrgent, bytesOnDisk: () => GIB })
  t.alike(displaced(MIB, 2 * HOUR), [second])
  t.alike(displaced(2 * GIB, 2 * HOUR), [])
  t.alike(displaced(2 * GIB, 3 * DAY, true), [])
  t.alike(displaced(2 * GIB, 3 * DAY), [second, first])
  t.alike(displaced(3 * GIB, 3 * DAY), [], 'nothing goes unless that is enough')
})
