import * as fs from 'node:fs'
import test, { type TestContext } from 'brittle'
import { alloc, fromText } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import { FileCache, type FileCacheOptions } from '../../../../lib/host/system/file-cache.ts'

const [a, b, c] = [fromText('a'), fromText('b'), fromText('c')]

async function setUp(t: TestContext) {
  const folder = `${await t.tmp()}/cache`
  const errors: unknown[] = []
  const open = (options: Partial<FileCacheOptions> = {}): FileCache =>
    new FileCache(folder, { onError: (error) => errors.push(error), ...options })
  const files = (): string[] => fs.readdirSync(folder).map((name) => `${folder}/${name}`)
  return { folder, errors, open, files }
}

test('a damaged or misplaced entry is a miss, and can be written again', async (t) => {
  const { open, files, errors } = await setUp(t)
  await open().put(b, fromText('other'))
  const [other = ''] = files()
  await open().put(a, fromText('value'))
  const path = files().find((file) => file !== other) ?? ''
  const good = fs.readFileSync(path)
  const flipped = [...good.keys()].map((at) => good.map((byte, i) => (i === at ? byte ^ 1 : byte)))
  const cut = [...good.keys()].map((size) => good.subarray(0, size))
  const found = new Set()
  for (const bytes of [...flipped, ...cut, alloc(good.length), fs.readFileSync(other)]) {
    fs.writeFileSync(path, bytes)
    found.add(await open().get(a))
  }
  t.alike([...found], [null])
  await open().put(a, fromText('value'))
  t.alike(await open().get(a), fromText('value'))
  t.is(await open({ producer: 'another brotli' }).get(a), null)
  t.alike(errors, [])
})

test('a read-only cache creates nothing, and an unusable one is reported once', async (t) => {
  const { open, folder, errors } = await setUp(t)
  await open({ isReadOnly: true }).put(a, b)
  t.absent(fs.existsSync(folder))
  fs.writeFileSync(folder, '')
  const cache = open()
  await cache.put(a, b)
  t.is(await cache.get(a), null)
  cache.prune()
  t.is(errors.length, 1)
})

test('pruning removes the least recently used entries, and old ones', async (t) => {
  const { open, files } = await setUp(t)
  const age = (ms: number): void => {
    for (const path of files()) fs.utimesSync(path, 0, (fs.statSync(path).mtimeMs - ms) / 1_000)
  }
  const add = async (key: Uint8Array, size: number, budget: number): Promise<void> => {
    const cache = open()
    await cache.put(key, alloc(size))
    cache.prune(budget)
    age(HOUR)
  }
  await add(a, 1_000, 2_500)
  await add(b, 1_000, 2_500)
  await open().get(a)
  await add(c, 500, 2_500)
  const reader = open({ isReadOnly: true })
  t.alike([(await reader.get(a))?.length, await reader.get(b)], [1_000, null])
  age(31 * DAY)
  await add(b, 5_000, 10)
  t.is(files().length, 1, 'what is in use stays, whatever its size')
})
