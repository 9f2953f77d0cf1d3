/** A deeper indent marks a description column rather than a usage line. */
const maxUsageIndent = 20

/** A paragraph: `lead` is printed verbatim and `text` wraps with a hanging indent of `hang`. */
interface Paragraph {
  readonly isUsage: boolean
  readonly lead: string
  readonly hang: number
  text: string
}

/** Wraps a help page to `columns`. Examples are not wrapped. */
export function wrapHelp(page: string, columns: number): string {
  const paragraphs: (Paragraph | string)[] = []
  for (const line of page.trimEnd().split('\n')) {
    const last = paragraphs.at(-1)
    if (/^ *\$ |^$/.test(line)) paragraphs.push(line)
    else if (typeof last === 'object' && isContinuation(last, line)) last.text += ` ${line.trim()}`
    else paragraphs.push(parseParagraph(line))
  }
  return paragraphs
    .map((paragraph) => (typeof paragraph === 'string' ? paragraph : wrap(paragraph, columns)))
    .join('\n')
}

function parseParagraph(line: string): Paragraph {
  // Two columns, as in `  --label L      description`.
  const [lead] = /^ +\S+(?: \S+)* {2,}(?=\S)/.exec(line) ?? []
  if (lead !== undefined) {
    return { isUsage: false, lead, hang: lead.length, text: line.slice(lead.length) }
  }
  const indent = indentOf(line)
  const isUsage = line.startsWith('Usage: ') || (indent > 0 && indent < maxUsageIndent)
  const hang = isUsage ? Math.max(indent, 'Usage: '.length) + 4 : indent
  return { isUsage, lead: ' '.repeat(indent), hang, text: line.slice(indent) }
}

/** Whether `line` continues the paragraph. A heading or a line after a colon does not. */
function isContinuation({ isUsage, hang, text }: Paragraph, line: string): boolean {
  if (isUsage) return /^ +[[(]/.test(line)
  return indentOf(line) === hang && !text.endsWith(':') && !/^\w+:/.test(line)
}

function indentOf(line: string): number {
  return line.length - line.trimStart().length
}

/** Breaks between words, never inside `[--label L]`. */
function wrap({ lead, hang, text }: Paragraph, columns: number): string {
  const lines: string[] = []
  let line = lead
  for (const word of text.match(/\[[^\]]*\]\S*|\S+/g) ?? []) {
    const next = line.length <= lead.length ? line + word : `${line} ${word}`
    if (next.length <= columns || line.trim() === '') line = next
    else {
      lines.push(line)
      line = ' '.repeat(hang) + word
    }
  }
  return [...lines, line].join('\n')
}
