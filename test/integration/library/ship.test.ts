// Follows the guide's commands for shipping one platform, and runs the result.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { readExamples } from '../../support/docs/markdown-examples.ts'
import { bare, runScript, skipWithoutBare } from '../../support/library/bare.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../support/library/subscription-helpers.ts'
import { appOptions, publishVersion } from '../../support/library/updater-helpers.ts'

type Dependencies = Record<string, string> | undefined
interface Manifest {
  readonly files: string[]
  readonly dependencies: Dependencies
  readonly optionalDependencies: Dependencies
}

const manifestOf = (folder: string) =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest

/** Copies what `npm install` puts into an app that depends on Upswell and `others`. */
function install(app: string, others: readonly string[]): void {
  for (const path of ['package.json', 'README.md', 'LICENSE', ...manifestOf('.').files])
    cpSync(path, join(app, 'node_modules/upswell', path), { recursive: true })
  const folders = new Set(['.', ...others.map((name) => join('node_modules', name))])
  for (const folder of folders) {
    const { dependencies, optionalDependencies } = manifestOf(folder)
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) {
      const found = [folder, '.'].map((base) => join(base, 'node_modules', name)).find(existsSync)
      if (found !== undefined) folders.add(found)
    }
    if (folder !== '.') cpSync(folder, join(app, folder), { recursive: true })
  }
}

function guideCommands(isForBare: boolean): string {
  const blocks = readExamples('docs/library.md').filter((part) => part.tag === 'block')
  const { text } = blocks.find((block) => block.text.includes('/prebuilds/'))!
  const commands = text.replace('linux-x64', `${process.platform}-${process.arch}`)
  const [, last] = /`(find dist .*)`/.exec(readFileSync('docs/library.md', 'utf8'))!
  return isForBare ? commands.replace('*.bare', '*.node') + last! : commands
}

for (const runtime of ['Node', 'Bare']) {
  test(`an app for ${runtime} ships in 60 MB, and updates itself`, socketTimeout, async (t) => {
    if (runtime === 'Bare' && skipWithoutBare(t)) return
    const [app, publisher] = [await t.tmp(), await LoopbackPublisher.create(t)]
    install(app, runtime === 'Bare' ? ['bare-node-runtime'] : [])
    execFileSync('sh', ['-ec', guideCommands(runtime === 'Bare')], { cwd: app })
    const bytes = Number.parseInt(execFileSync('du', ['-sk', app], { encoding: 'utf8' }), 10) * 1024
    t.ok(bytes <= 60e6, `${Math.round(bytes / 1e6)} MB on disk`)

    await publishVersion(publisher, 1)
    const { lines, stderr } = await runScript(
      app,
      `import { subscribe } from 'upswell'
      import { openUpdater } from 'upswell/updater'
      const updater = await openUpdater(${JSON.stringify(appOptions(publisher))})
      console.log(updater.current.label)
      await updater.close()
      try { subscribe({ network: 'wrong' }) } catch (error) { console.log(error.stack) }`,
      runtime === 'Bare' ? bare : process.execPath
    )
    t.is(lines[0], '1.0.1', stderr)
    t.ok(
      lines.some((line) => /at parseJoin \(.*upswell\/dist\/lib\/.*:\d+:\d+\)/.test(line)),
      'a stack trace names functions, files and lines'
    )
  })
}
