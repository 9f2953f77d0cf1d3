/** Reduces `ota.json` as editors leave it, with comments, trailing commas and `$schema`, to JSON. */
const string = String.raw`"(?:[^"\\\r\n]|\\.)*"`
const comments = new RegExp(String.raw`${string}|//[^\r\n]*|/\*[^]*?(?:\*/|$)`, 'g')
const trailingCommas = new RegExp(String.raw`${string}|,(?=\s*[}\]])(?<![[{,:]\s*,)`, 'g')
const structure = new RegExp(String.raw`"\$schema"\s*:\s*${string}(?:\s*,)?|${string}|[[\]{}]`, 'g')

/** Replaces comments and trailing commas with spaces, so that errors keep their position. */
export function blankComments(text: string): string {
  return blankTrailingCommas(
    text.replaceAll(comments, (token) => (isClosedComment(token) ? blank(token) : token))
  )
}

/** Returns a valid file as strict JSON without `$schema`; unchanged if it already is that. */
export function withoutEditorForms(text: string): string {
  let depth = 0
  const withoutSchema = blankComments(text).replaceAll(structure, (token) => {
    if (token === '{' || token === '[') depth += 1
    if (token === '}' || token === ']') depth -= 1
    return depth === 1 && /^"\$schema"\s*:/.test(token) ? blank(token) : token
  })
  if (withoutSchema === text) return text
  const lines = blankTrailingCommas(withoutSchema).split(/[\r\n]/)
  return lines.map((line) => (line.trim() === '' ? '' : `${line.trimEnd()}\n`)).join('')
}

/** An unclosed comment is left for the parser to report. */
function isClosedComment(token: string): boolean {
  return /^\/\/|^\/\*[^]*\*\/$/.test(token)
}

function blankTrailingCommas(text: string): string {
  return text.replaceAll(trailingCommas, (token) => (token === ',' ? ' ' : token))
}

function blank(token: string): string {
  return token.replaceAll(/[^\r\n]/g, ' ')
}
