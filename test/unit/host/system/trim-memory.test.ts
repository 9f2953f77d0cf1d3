import test from 'brittle'
import { loadKoffi } from '../../../../lib/host/system/koffi.ts'
import { trimMemory } from '../../../../lib/host/system/trim-memory.ts'

test('freed blocks between used ones are returned to the system', (t) => {
  const libc = loadKoffi().load(null)
  const malloc = libc.func('malloc', 'void *', ['size_t'])
  const memset = libc.func('memset', 'void *', ['void *', 'int', 'size_t'])
  const free = libc.func('free', 'void', ['void *'])
  // Larger blocks would get mappings of their own, which `free` returns by itself.
  const size = 100_000
  const blocks = Array.from({ length: 1_000 }, (): unknown => memset(malloc(size), 1, size))
  const kept = blocks.filter((_, index) => index % 50 === 49)
  t.teardown(() => kept.forEach((block) => void free(block)))
  for (const block of blocks) if (!kept.includes(block)) free(block)

  const before = process.memoryUsage.rss()
  trimMemory()
  t.ok(before - process.memoryUsage.rss() > 50e6)
})
