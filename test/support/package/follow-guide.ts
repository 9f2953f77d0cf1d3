import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { readExamples } from '../docs/markdown-examples.ts'
import { installedProject } from './install-packed.ts'
import { GuideShell } from './guide-shell.ts'

/**
 * Installs the packed package, runs the README's first example and follows
 * docs/getting-started.md up to the heading `before`, if given. Returns the number of
 * commands run.
 */
export async function followGuide(t: TestContext, before: string | null = null): Promise<number> {
  const lap = stopwatch(t)
  const project = installedProject(t)
  lap('the installation')
  const packed = join(project, 'node_modules/upswell')
  const lint = spawnSync('node_modules/.bin/publint', [packed, '--strict', '--pack', 'false'])
  t.is(lint.status, 0, `publint: ${String(lint.stdout)}${String(lint.stderr)}`)
  const shell = await GuideShell.create(project)
  t.teardown(async () => await shell.close(), { order: -1 })

  const [first] = readExamples('README.md').filter((part) => part.tag === 'shown')
  const { output } = shell.run(`${first?.command} 2>/dev/null`)
  t.is(normalize(output), normalize(first?.expected ?? ''), 'the first example of the README')
  t.ok(output.includes('halted in stage 1'), 'a bad release is halted')
  lap('the first example')

  return await followPage(t, shell, 'docs/getting-started.md', before)
}

/** Runs the commands of a page, up to the heading `before`. Returns their number. */
export async function followPage(
  t: TestContext,
  shell: GuideShell,
  page: string,
  before: string | null = null
): Promise<number> {
  const lap = stopwatch(t)
  let followed = 0
  for (const part of readExamples(page, before)) {
    if (part.tag === 'shown') {
      await shell.expectOutput(part.command, part.expected)
      t.pass(part.command)
      followed++
      lap(part.command)
    }
    if (part.tag !== 'block' || part.language !== 'sh' || part.text.startsWith('npm ')) continue
    const [title = ''] = part.text.split('\n')
    const { exit, output: error } = await shell.runBlock(part.text)
    t.is(exit, 0, exit === 0 ? title : error)
    followed++
    lap(title)
  }
  return followed
}

function stopwatch(t: TestContext): (step: string) => void {
  const startedMs = performance.now()
  return (step) => t.comment(`${Math.round((performance.now() - startedMs) / 1_000)} s: ${step}`)
}

/** The first two lines with numbers masked, because they change when the gate is tuned. */
function normalize(text: string): string {
  const lines = text.split('\n').slice(0, 2)
  return lines.join('\n').replaceAll(/[\d.]+/g, '#')
}
