import { OtaError } from '../../core/base/errors.ts'

const BLANK = /[ \t]/

/**
 * Splits a command into arguments without a shell or expansion. Single quotes are literal;
 * elsewhere `\` escapes any character. Throws `USAGE` for an unclosed quote, trailing `\` or empty
 * command. On Windows, `\` separates folders and escapes nothing.
 */
export function splitCommand(text: string, platform = process.platform): readonly string[] {
  const read = platform === 'win32' ? readLiteral : readChar
  const args: string[] = []
  let arg: string | null = null
  for (let at = 0; at < text.length; at++) {
    const char = text.charAt(at)
    if (BLANK.test(char)) {
      if (arg !== null) args.push(arg)
      arg = null
      continue
    }
    const [part, next] = char === "'" || char === '"' ? readQuoted(text, at, read) : read(text, at)
    arg = (arg ?? '') + part
    at = next
  }
  if (arg !== null) args.push(arg)
  if ((args[0] ?? '') !== '') return args
  throw new OtaError('USAGE', '--sign-with names no program', {
    hint: 'use --sign-with "PROGRAM ARG...", or --sign-with ssh-agent'
  })
}

/** Returns the quoted text and the index of the closing quote. */
function readQuoted(text: string, start: number, read: typeof readChar): readonly [string, number] {
  const quote = text.charAt(start)
  let part = ''
  for (let at = start + 1; at < text.length; at++) {
    const char = text.charAt(at)
    if (char === quote) return [part, at]
    if (char !== '\\' || quote === "'") {
      part += char
      continue
    }
    const [escaped, next] = read(text, at)
    part += escaped
    at = next
  }
  throw new OtaError('USAGE', `--sign-with: a quote ${quote} is not closed`)
}

function readLiteral(text: string, at: number): readonly [string, number] {
  return [text.charAt(at), at]
}

/** Reads one possibly escaped character. */
function readChar(text: string, at: number): readonly [string, number] {
  if (text.charAt(at) !== '\\') return readLiteral(text, at)
  if (at + 1 < text.length) return [text.charAt(at + 1), at + 1]
  throw new OtaError('USAGE', '--sign-with has a trailing \\')
}
