/** Checks the package's exports and type declarations. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { VERSION } from '../../lib/core/base/package-version.ts'
import * as surface from '../../lib/index.ts'
import { repoRoot } from '../support/paths.ts'
import { readCode } from '../support/sources.ts'
import { compile, install } from '../support/types/consumer.ts'

/** Keeps the public API small. */
const namesMax = 28

interface PublicNames {
  readonly values: readonly string[]
  readonly types: readonly string[]
}

function listed(): PublicNames {
  return JSON.parse(readFileSync('fixtures/public.json', 'utf8')) as PublicNames
}

/** The values and types exported by lib/index.ts. */
function exported(): PublicNames {
  const code = readCode('lib/index.ts')
  const values: string[] = []
  const types: string[] = []
  for (const clause of code.matchAll(/\bexport\s+(type\s+)?\{([^}]*)\}/g)) {
    for (const part of (clause[2] ?? '').split(',')) {
      const name = part.trim()
      if (name === '') continue
      const isType = clause[1] !== undefined || name.startsWith('type ')
      const last = name.split(/\s+/).at(-1) ?? ''
      if (isType) types.push(last)
      else values.push(last)
    }
  }
  return { values: values.toSorted(), types: types.toSorted() }
}

test('the exports match fixtures/public.json and stay within the limit', (t) => {
  const list = listed()
  t.alike(exported(), list)
  t.alike(Object.keys(surface).toSorted(), list.values, 'runtime exports')
  t.absent(readCode('lib/index.ts').includes('*'), 'no wildcard exports')
  const count = list.values.length + list.types.length
  t.comment(`checked ${count} public names`)
  t.ok(count >= 5 && count <= namesMax, `${count} names, at most ${namesMax}`)
})

test('VERSION matches package.json', (t) => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  t.is(VERSION, version)
})

/** A consumer program that must compile without @types/node. */
const consumer = `
import {
  connect,
  isOtaError,
  OtaError,
  subscribe,
  type Code,
  type NodeStatus,
  type Subscription,
  type SubscriptionEventOf
} from 'upswell'

export async function ask(home: string): Promise<string> {
  const node = connect({ home })
  const off = node.on('progress', ({ bytes, bytesNeeded }) => void (bytes / bytesNeeded))
  const status: NodeStatus = await node.status()
  for await (const event of node) {
    if (event.tag === 'report') break
  }
  off()
  node.close()
  return status.running?.label ?? (await node.why()).sentence
}

export async function follow(network: string, signal: AbortSignal): Promise<void> {
  const subscription: Subscription = subscribe({ network, folder: './upswell', signal })
  const off: () => void = subscription.on('release', ({ release }) => {
    const label: string = release.label
    const bytes: number | null = release.bytes
    void [label, bytes]
  })
  try {
    for await (const event of subscription) {
      switch (event.tag) {
        case 'release':
        case 'halted':
          break
        case 'turn':
          await subscription.fetch(event.release.id, './next')
          break
        case 'freshness': {
          const state: 'none' | 'fresh' | 'stale' | 'frozen' = event.freshness.state
          void [state, subscription.freshness().withheld]
          break
        }
        case 'brake':
        case 'attested':
          void event.release.id
          break
        case 'progress': {
          const left: number | null = event.msLeft
          void left
          break
        }
        case 'era':
          if (event.era.phase === 'active') void subscription.params()['size']
          break
        case 'votes':
          if (event.result === 'open') await subscription.vote(event.release.id, 'yes')
          break
        case 'peer':
          void event.peer.verdict
          break
        case 'fetched': {
          const folder: string = event.folder
          subscription.running(event.release.id)
          subscription.failed(event.release.id, 'crash')
          void folder
          break
        }
        default:
          nothingElse(event)
      }
    }
  } catch (error) {
    if (isOtaError(error, 'NO_PEERS')) return
    if (error instanceof OtaError) {
      const code: Code = error.code
      void code
    }
    throw error
  } finally {
    off()
    await subscription.close()
  }
}

function nothingElse(event: never): void {
  void event
}

export function back({ undo, back }: SubscriptionEventOf<'halted'>): string | null {
  return undo ? back : null
}

// @ts-expect-error a cause that there is not
subscribe({ network: '', folder: '' }).failed('id', 'weather')
// @ts-expect-error an event that there is not
subscribe({ network: '', folder: '' }).on('frobnicated', () => {})
// @ts-expect-error a folder is needed
subscribe({ network: '' })
`

test('a consumer compiles against the package without @types/node', async (t) => {
  const folder = await t.tmp()
  install(folder)
  const good = compile(folder, consumer)
  t.is(good.output, '')
  t.is(good.exit, 0)
  const bad = compile(folder, consumer.replace('release.label', 'release.colour'))
  t.ok(bad.output.includes('TS2339'), 'a type error is detected')
  t.not(bad.exit, 0)
})

test("a project for Bare compiles with neither the DOM's types nor Node's", async (t) => {
  const folder = await t.tmp()
  install(folder, repoRoot, { lib: ['es2023'] })
  const source = `import { subscribe } from 'upswell'
    import { openUpdater } from 'upswell/updater'
    const options = { network: '', folder: '', signal: { aborted: false } }
    export const opened = [subscribe(options), openUpdater(options)]`
  t.is(compile(folder, source).output, '')
})
