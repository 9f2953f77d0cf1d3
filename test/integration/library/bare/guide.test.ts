// Runs the guide's launcher for Bare as it is printed, as a script and as an executable.
import { execFile, execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test, { type TestContext } from 'brittle'
import { readExamples } from '../../../support/docs/markdown-examples.ts'
import { bare, skipWithoutBare } from '../../../support/library/bare.ts'
import { installPackage } from '../../../support/library/install-package.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { longBakePolicy } from '../../../support/library/updater-helpers.ts'
import { repoRoot } from '../../../support/paths.ts'
import { skipTest } from '../../../support/skip.ts'

const bareBuild = join(repoRoot, 'build/bare-build')
const blocks = readExamples('docs/library.md').filter((part) => part.tag === 'block')
const blockWith = (text: string): string => blocks.find((block) => block.text.includes(text))!.text

/** An app that imports a package of its own, and quits once it has looked for an update. */
function filesOf(label: string): Record<string, string> {
  return {
    'ota.json': JSON.stringify({ ota: 1, name: 'myapp', version: label }),
    'node_modules/label/package.json': '{ "name": "label" }',
    'node_modules/label/index.js': `module.exports = '${label}'`,
    'main.mjs': `import label from 'label'
      export function start(updater) {
        console.log(label)
        setTimeout(async () => { await updater.update({ timeoutMs: 60_000 }); await updater.close() }, 500)
      }`
  }
}

/** Starts `program` twice, and returns the version of the app in each run. */
async function upgrade(
  t: TestContext,
  publisher: LoopbackPublisher,
  [program = '', ...args]: readonly string[]
): Promise<string[]> {
  const policy = longBakePolicy
  const first = await publisher.release(1, filesOf('1.0.1'), { policy })
  await publisher.release(2, filesOf('1.0.2'), { policy, supersedes: first.id })
  const home = await t.tmp()
  const options = { cwd: home, env: { HOME: home, TMPDIR: home } }
  const start = async () => (await promisify(execFile)(program, args, options)).stdout.trim()
  return [await start(), await start()]
}

test("the guide's launcher for Bare takes an update", { timeout: 300_000 }, async (t) => {
  if (skipWithoutBare(t)) return
  if (!existsSync(bareBuild))
    return skipTest(t, 'needs bare-build: run scripts/install-bare-build.sh')
  const project = await t.tmp()
  installPackage(project)
  writeFileSync(join(project, 'package.json'), '{}')
  for (const [path, text] of Object.entries(filesOf('1.0.1'))) {
    mkdirSync(join(project, 'app', path, '..'), { recursive: true })
    writeFileSync(join(project, 'app', path), text)
  }
  const withLauncher = async (): Promise<LoopbackPublisher> => {
    const publisher = await LoopbackPublisher.create(t)
    const network = `'${publisher.join}', invite: ${JSON.stringify(publisher.invite())},
      host: '127.0.0.1', bootstrap: [], peers: ['${publisher.address}']`
    const launcher = blockWith('import.meta.asset').replace("'NETWORK'", network)
    writeFileSync(join(project, 'launcher.mjs'), launcher)
    return publisher
  }
  const script = [bare, join(project, 'launcher.mjs')]
  t.alike(await upgrade(t, await withLauncher(), script), ['1.0.1', '1.0.2'], 'as a script')

  const publisher = await withLauncher()
  const command = blockWith('npx bare-build')
    .replace('npx bare-build', `'${process.execPath}' '${bareBuild}'`)
    .replace('linux-x64', `${process.platform}-${process.arch}`)
  execFileSync('sh', ['-ec', command], { cwd: project })
  const executable = join(await t.tmp(), 'myapp')
  cpSync(join(project, 'out/myapp'), executable)
  for (const name of ['node_modules', 'app']) rmSync(join(project, name), { recursive: true })
  t.alike(await upgrade(t, publisher, [executable]), ['1.0.1', '1.0.2'], 'as an executable')
})
