// Follows the guide's commands for shipping one platform, and runs the result.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { readExamples } from '../../support/docs/markdown-examples.ts'
import { bare, runScript, skipWithoutBare } from '../../support/library/bare.ts'
import { installPackage } from '../../support/library/install-package.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../support/library/subscription-helpers.ts'
import { appOptions, publishVersion } from '../../support/library/updater-helpers.ts'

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
    installPackage(app)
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
