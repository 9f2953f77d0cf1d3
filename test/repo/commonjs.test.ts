// Checks every entry point from CommonJS, with a compiler that still supports `node10` resolution.
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { createProjectSync, ts } from '@ts-morph/bootstrap'
import test from 'brittle'
import { install } from '../support/types/consumer.ts'

const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as { exports: object }
const entries = Object.keys(manifest.exports)
  .filter((path) => !path.endsWith('.json'))
  .map((path) => `upswell${path.slice(1)}`)
const load = createRequire(import.meta.url) as (name: string) => object

test('require and import return the same exports', async (t) => {
  for (const name of entries) t.is(load(name), (await import(name)) as object, name)
})

test('types resolve in a CommonJS project', { timeout: 120_000 }, async (t) => {
  const folder = await t.tmp()
  install(folder)
  writeFileSync(join(folder, 'package.json'), '{}')
  const source = entries.map(
    (name, i) => `import * as entry${i} from '${name}'
      export const values${i} = [${Object.keys(load(name))
        .map((key) => `entry${i}.${key}`)
        .join()}]
      // @ts-expect-error An untyped module would allow this.
      entry${i}.missing`
  )
  const main = join(folder, 'main.ts')
  writeFileSync(main, source.join('\n'))
  for (const [module, moduleResolution] of [
    ['commonjs', 'node10'],
    ['node16', 'node16'],
    ['esnext', 'bundler']
  ]) {
    const settings = {
      module,
      moduleResolution,
      lib: ['es2022'],
      target: 'es2022',
      strict: true,
      types: ['node'],
      typeRoots: [resolve('node_modules/@types')]
    }
    const { options } = ts.convertCompilerOptionsFromJson(settings, folder)
    const project = createProjectSync({ compilerOptions: options })
    project.addSourceFileAtPathSync(main)
    const program = project.createProgram()
    const errors = program
      .getSourceFiles()
      .filter(({ fileName }) => fileName.startsWith(folder))
      .flatMap((file) => program.getSemanticDiagnostics(file))
    t.alike(
      errors.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, ' ')),
      [],
      moduleResolution
    )
  }
})
