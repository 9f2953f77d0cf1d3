// Builds the guide's launcher for a single executable as it is printed, and lets it restart into an update.
import { execFile, execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import test from 'brittle'
import { writeTree } from '../../support/core/artifact/trees.ts'
import { readExamples } from '../../support/docs/markdown-examples.ts'
import { bareProject } from '../../support/library/bare.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { longBakePolicy as policy } from '../../support/library/updater-helpers.ts'

const blocks = readExamples('docs/library.md').filter((part) => part.tag === 'block')
const blockWith = (text: string): string => blocks.find((block) => block.text.includes(text))!.text

const filesOf = (label: string, then: string) => ({
  'main.mjs': `export function start(updater) {
    console.log('${label}', ...process.argv.slice(2))
    ${then}
  }`
})

test("the guide's single executable takes an update", { timeout: 300_000 }, async (t) => {
  const [project, publisher] = [await bareProject(t), await LoopbackPublisher.create(t)]
  const bundled = filesOf('1.0.1', "updater.on('update', () => updater.restart())")
  await writeTree(join(project, 'app'), bundled)
  const { id } = await publisher.release(1, bundled, { policy })
  const update = filesOf('1.0.2', 'setTimeout(() => process.exit(0), 500)')
  await publisher.release(2, update, { policy, supersedes: id })
  const network = `'${publisher.join}', invite: ${JSON.stringify(publisher.invite())},
    host: '127.0.0.1', bootstrap: [], peers: ['${publisher.address}']`
  const launcher = blockWith('createRequire(process.execPath)').replace("'NETWORK'", network)
  writeFileSync(join(project, 'launcher.cjs'), launcher)
  const env = { HOME: await t.tmp(), PATH: `${dirname(process.execPath)}:${project}` }
  execFileSync('/bin/sh', ['-ec', blockWith('--build-sea')], { cwd: project, env, stdio: 'pipe' })
  const { stdout, stderr } = await promisify(execFile)('myapp', ['word'], { cwd: env.HOME, env })
  t.alike([stdout, stderr], ['1.0.1 word\n1.0.2 word\n', ''])
})
