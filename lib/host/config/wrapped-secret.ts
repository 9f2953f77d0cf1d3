/** The last line of wrapped base64 ends with padding, and so looks like `NAME=` or `NAME==`. */

/** The characters that can precede a single `=`, whose last two bits are zero. */
const beforePadding = /[AEIMQUYcgkosw048]$/
/** Programs wrap base64 after 60 to 76 characters, of which the name may take some. */
const unfinished = /(?<![\w+/-])[\w+/-]{32,}$/

/** Whether `line` continues a secret. `previous` is the unquoted value on the line above, or empty. */
export function continuesSecret(line: string, previous: string): boolean {
  const [, text, padding] = /^\s*([\w+/-]+)(={0,2})\s*$/.exec(line) ?? []
  if (text === undefined) return false
  const start = unfinished.exec(previous)?.[0] ?? ''
  if (padding !== '=') return start !== '' || (padding === '==' && isMixed(text))
  const isUsualName = /^[A-Z]{4,}$|^[A-Z\d]*_[A-Z\d_]*$/.test(text)
  if (isUsualName || !beforePadding.test(text)) return false
  const isWhole = (length: number): boolean => (length + text.length + 1) % 4 === 0
  if (start !== '' && (isWhole(start.length) || isWhole(0))) return true
  return text.length >= 16 && isWhole(0) && isMixed(text)
}

function isMixed(text: string): boolean {
  return /[a-z]/.test(text) && /[A-Z\d]/.test(text)
}
