/** Extracts runnable examples from Markdown pages. */
import { readFileSync } from 'node:fs'

/** A documented command and its expected output. `by` is the user in the prompt, if any. */
export interface ConsoleCommand {
  readonly tag: 'shown'
  readonly by: string
  readonly command: string
  readonly expected: string
}

/** A fenced code block. */
export interface CodeBlock {
  readonly tag: 'block'
  readonly language: string
  readonly text: string
}

/** A file transfer between commands, written `# ben sends ben.card to ana`. */
export interface FileTransfer {
  readonly tag: 'sent'
  readonly from: string
  readonly names: readonly string[]
  readonly to: readonly string[]
}

export type PageExample = ConsoleCommand | CodeBlock | FileTransfer

/**
 * Returns the examples of a page, or of a section written `PAGE#Heading`, up to the heading `before`.
 * Console blocks are split into commands.
 */
export function readExamples(source: string, before: string | null = null): readonly PageExample[] {
  const page = readText(source)
  const end = before === null ? page.length : page.indexOf(`\n${before}\n`)
  if (end < 0) throw new Error(`${source} has no heading "${before}"`)
  const blocks = page.slice(0, end).matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)
  return [...blocks].flatMap(([, language = '', text = '']): readonly PageExample[] =>
    language === 'console' ? readConsole(text) : [{ tag: 'block', language, text }]
  )
}

/** A whole page, or one of its sections with its subsections. */
function readText(source: string): string {
  const [path = '', heading] = source.split('#')
  const page = readFileSync(path, 'utf8')
  if (heading === undefined) return page
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`${path} has no section "${heading}"`)
  return section
}

/** Commands start with `$ ` or `NAME$ ` and are followed by their output. */
function readConsole(text: string): readonly PageExample[] {
  const parts: PageExample[] = []
  for (const line of text.trimEnd().split('\n')) {
    const [, by = '', command] = /^(\w*)\$ (.*)$/.exec(line) ?? []
    const [, from, names = '', to = ''] = /^# (\w+) sends (.+) to (.+)$/.exec(line) ?? []
    const last = parts.at(-1)
    if (command !== undefined) parts.push({ tag: 'shown', by, command, expected: '' })
    else if (from !== undefined) {
      parts.push({ tag: 'sent', from, names: splitList(names), to: splitList(to) })
    } else if (last?.tag === 'shown') {
      parts[parts.length - 1] = { ...last, expected: `${last.expected}${line}\n` }
    }
  }
  return parts
}

function splitList(text: string): readonly string[] {
  return text.split(/, | and /)
}

/** Whether the output matches the documented text, in which `…` is a wildcard. */
export function matchesOutput(actual: string, expected: string): boolean {
  const pattern = expected
    .trimEnd()
    .split('…')
    .map((part) => part.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&'))
    .join('[\\s\\S]*?')
  return new RegExp(`^${pattern}$`).test(actual.trimEnd())
}
