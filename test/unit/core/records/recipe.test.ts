/** Parsing and validation of build recipes. */
import test from 'brittle'
import { fromHex, fromText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import {
  decodeRecipe,
  isWithin,
  recipeFile,
  toolchainText
} from '../../../../lib/core/records/build-recipe.ts'

const hash = 'ab'.repeat(32)
const minimal = {
  build: 1,
  toolchain: { node: '20.20.2' },
  steps: [['node', 'build.js']],
  out: 'dist'
}
const vendored = { vendor: ['vendor'], dependencies: [{ path: 'vendor/a.tgz', hash }] }

function refusal(value: unknown): string | null {
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  try {
    decodeRecipe(fromText(text))
    return null
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE')) return error.message
    throw error
  }
}

test('a recipe names its tools, steps, output, environment and dependencies', (t) => {
  t.alike(decodeRecipe(fromText(JSON.stringify(minimal))), {
    toolchain: new Map([['node', '20.20.2']]),
    steps: [['node', 'build.js']],
    out: 'dist',
    env: new Map(),
    vendor: [],
    dependencies: [],
    timeoutMs: 600_000,
    memoryBytes: 2 ** 31
  })
  const full = decodeRecipe(
    fromText(
      JSON.stringify({
        ...minimal,
        ...vendored,
        toolchain: { npm: '10.8.2', go: '1.23.1' },
        steps: [
          ['npm', 'ci', '--offline', '--cache', 'vendor/cache'],
          ['./tools/build', 'x=y']
        ],
        out: 'build/app',
        env: { NODE_ENV: 'production' },
        timeout: 90,
        memory: 2 ** 30,
        'x-note': 'anybody’s own'
      })
    )
  )
  t.is(toolchainText(full.toolchain), 'go 1.23.1, npm 10.8.2')
  t.alike(full.dependencies, [{ path: 'vendor/a.tgz', hash: fromHex(hash) }])
  t.alike([...full.env], [['NODE_ENV', 'production']])
  t.is(full.timeoutMs, 90_000)
})

test('an invalid recipe is rejected with the field path', (t) => {
  const path = (more: object): unknown => ({ ...minimal, ...more })
  const dependency = (...dependencies: readonly object[]): unknown =>
    path({ ...vendored, dependencies })
  const cases: readonly (readonly [unknown, string])[] = [
    ['', 'line 1'],
    ['{"build":1,"build":1}', 'duplicate key "build"'],
    [path({ build: 2 }), 'build: expected one of 1'],
    [path({ toolchain: undefined }), 'toolchain: is missing'],
    [path({ toolchain: {} }), 'toolchain: must list at least one program'],
    [path({ toolchain: { '../node': '1' } }), 'invalid program name'],
    [path({ toolchain: { node: '^20' } }), 'toolchain.node: "^20" does not match'],
    [path({ toolchain: { node: '1'.repeat(32), npm: '1'.repeat(32) } }), 'at most 64 bytes'],
    [path({ steps: [] }), 'steps: must list at least one step'],
    [path({ steps: [[]] }), 'steps[0]: must start with a program name'],
    [path({ steps: 'make' }), 'steps: expected a list'],
    [path({ steps: [['/bin/sh']] }), 'steps[0]: program "/bin/sh"'],
    [path({ steps: [['make', '../x']] }), 'is outside the tree'],
    [path({ steps: [['make', 'O=/root']] }), null as never],
    [path({ out: '../dist' }), 'out: "../dist" is not a path inside the tree'],
    [path({ out: '.' }), 'out: "." is not a path inside the tree'],
    [path({ ...vendored, out: 'vendor/x' }), 'out: overlaps "vendor"'],
    [path({ ...vendored, vendor: ['dist/v'], dependencies: [] }), 'out: overlaps "dist/v"'],
    [path({ env: { PATH: '/x' } }), 'env.PATH: this variable is reserved'],
    [path({ env: { LD_PRELOAD: 'x' } }), 'reserved'],
    [path({ env: { 'A=B': 'x' } }), 'invalid variable name'],
    [path({ dependencies: [{ path: 'a', hash }] }), '"a" is not inside a vendor folder'],
    [dependency({ path: 'vendor/a' }), 'hash: is missing'],
    [dependency({ path: 'vendor/a', hash: hash.slice(2) }), 'does not match'],
    [dependency({ path: 'vendor/../a', hash }), 'not a path inside the tree'],
    [dependency({ path: 'vendor/a', hash }, { path: 'vendor/a', hash }), 'overlap'],
    [dependency({ path: 'vendor/a', hash }, { path: 'vendor/a/b', hash }), 'overlap'],
    [dependency({ path: 'vendor/a/b', hash }, { path: 'vendor/a', hash }), 'overlap'],
    [path({ timeout: 0 }), 'timeout: expected 1 to 21600'],
    [path({ memory: 1 }), 'memory: expected'],
    [path({ network: true }), 'unknown key "network"']
  ]
  for (const [value, says] of cases) {
    const message = refusal(value)
    if (says === null) t.is(message, null, 'step arguments other than paths are not restricted')
    else
      t.ok(
        message?.startsWith(`${recipeFile}: `) === true && message.includes(says),
        `${says}: ${message}`
      )
  }
  t.is(refusal({ ...minimal, ...vendored, vendor: ['vendor', 'vendor'] }) === null, false)
})

test('isWithin compares whole path segments', (t) => {
  t.ok(isWithin('a', 'a') && isWithin('a/b', 'a'))
  t.absent(isWithin('ab', 'a') || isWithin('a', 'a/b'))
})
