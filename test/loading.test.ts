import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'brittle'

/** What a call may load of ours: this many modules, and none of these rooms. */
interface Bound {
  readonly call: string
  readonly most: number
  readonly without?: readonly string[]
}

const online = ['gossip', 'feed', 'node']
const network = [...online, 'crowd', 'sim']

const daemon = [...network, 'artifact', 'authority']
const someNetwork = 'y'.repeat(51) + 'o'

// Each call ends at once, for want of a daemon, a network or a file: its work is loaded by then.
const bounds: readonly Bound[] = [
  { call: 'ota-node --version', most: 60 },
  { call: 'ota-node help', most: 60 },
  { call: 'ota-node frobnicate', most: 60 },
  { call: 'ota-node status', most: 100, without: network },
  { call: 'ota-node hold', most: 100, without: network },
  { call: 'ota-node why', most: 100, without: online },
  // The launcher outlives its daemons; this one ends with its daemon, which finds no invite.
  { call: `ota-node run --network ${someNetwork} --invite none`, most: 120, without: daemon },
  { call: 'ota-publish --version', most: 60 },
  { call: 'ota-publish help', most: 60 },
  { call: 'ota-publish frobnicate', most: 60 },
  { call: 'ota-publish keys list', most: 130, without: network },
  { call: 'ota-publish propose app.pack', most: 200, without: network },
  { call: 'ota-publish sign r1.req', most: 220, without: network }
]

/** Modules of ours that the process of a call loads, as V8 says. */
function loadedBy(call: string, folder: string): readonly string[] {
  const [program = '', ...words] = call.split(' ')
  const seen = mkdtempSync(join(folder, 'seen-'))
  const env = { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: seen }
  const args = [`dist/bin/${program}.js`, ...words, '--home', join(folder, 'home')]
  const { pid } = spawnSync(process.execPath, args, { env })
  const own = readdirSync(seen).filter((name) => name.startsWith(`coverage-${pid}-`))
  return own.flatMap((name) => {
    // Written by V8: one entry a script.
    const { result } = JSON.parse(readFileSync(join(seen, name), 'utf8')) as {
      readonly result: readonly { readonly url: string }[]
    }
    return result.flatMap(({ url }) => /\/dist\/lib\/(.*)/.exec(url)?.[1] ?? [])
  })
}

test('a command loads what it needs', { timeout: 150_000 }, (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'upswell-loading-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  for (const { call, most, without = [] } of bounds) {
    const files = loadedBy(call, folder)
    t.comment(`${call}: ${files.length} modules`)
    t.ok(files.length > 10 && files.length <= most, `${call}: at most ${most} (npm run build)`)
    const strange = files.filter((file) => without.some((room) => file.startsWith(`${room}/`)))
    t.alike(strange, [], `${call}: nothing of ${without.join(', ')}`)
  }
})
