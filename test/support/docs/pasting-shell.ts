/** An interactive bash on a terminal, into which a page's blocks are pasted as a reader would. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { binPath } from '../paths.ts'
import { removeTree } from '../remove-tree.ts'
import { waitFor } from '../wait.ts'
import { readExamples } from './markdown-examples.ts'

export const terminalSize = { columns: 100, rows: 50 }
/** The invisible start of each prompt, which terminals know as the end of a command (OSC 133). */
const promptMark = '\u001B]133;D;'
const timeoutMs = 600_000

/** The shell blocks of a page, or of a section written `PAGE#Heading`. */
export function shellBlocks(source: string): readonly string[] {
  return readExamples(source).flatMap((part) =>
    part.tag === 'block' && part.language === 'sh' ? [part.text] : []
  )
}

/** Starts in an empty folder, with this build's commands on the `PATH`. Needs util-linux's `script`. */
export async function openShell() {
  const root = mkdtempSync(join(tmpdir(), 'upswell-paste-'))
  const [bin, folder] = [join(root, 'bin'), join(root, 'home')]
  for (const path of [bin, folder]) mkdirSync(path)
  for (const name of ['ota-node', 'ota-publish'] as const)
    symlinkSync(binPath(name), join(bin, name))
  const { columns, rows } = terminalSize
  const prompt = String.raw`\[\e]133;D;$?\a\]$ `
  const bash = `stty cols ${columns} rows ${rows}; PS1='${prompt}' exec bash --norc`
  const child = spawn('script', ['-qfec', bash, '/dev/null'], {
    cwd: folder,
    env: {
      PATH: `${bin}:${process.env['PATH']}`,
      HOME: folder,
      LANG: 'C.UTF-8',
      TERM: 'xterm-256color'
    },
    stdio: ['pipe', 'pipe', 'inherit']
  })
  const exited = once(child, 'exit')
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text))

  /** Types the keys, and waits for the next prompt. `exit` is that of the last command. */
  const type = async (keys: string): Promise<{ exit: number; output: string }> => {
    output = ''
    child.stdin.write(keys)
    const hasPrompt = (): boolean => output.includes(promptMark) && output.endsWith('$ ')
    await waitFor('the prompt', hasPrompt, { timeoutMs, details: () => output })
    const [printed = '', rest = ''] = output.split(promptMark)
    return { exit: Number.parseInt(rest, 10), output: printed }
  }
  await type('')
  // brittle exits without running teardowns when a test throws. The shell then reads the end of its input.
  await type("trap 'kill $(jobs -p); wait' EXIT\r")
  return {
    folder,
    paste: async (text: string) => await type(`\u001B[200~${text.trimEnd()}\u001B[201~\r`),
    /** Interrupts the current command, stops the background jobs and deletes the folder. */
    close: async (): Promise<void> => {
      await type('\u0003')
      child.stdin.write('exit\r')
      await exited
      removeTree(root)
    }
  }
}
