import { lookAlikeHint, showCharacter } from '../../base/user-text.ts'

/** Common JSON mistakes and their fixes. The first match applies. */
const mistakes: readonly (readonly [is: RegExp, hint: string])[] = [
  [/^$/, 'the file is empty, or its end was cut off'],
  [/^(?:\/[/*]|#)/, 'JSON has no comments: delete it'],
  [/^(?:```|~~~)/, 'delete the lines with ```: they belong to the page it was copied from'],
  [/^(?:<{7}|={7}|>{7}|\|{7})/, 'two versions of the file were merged: keep one, delete the marks'],
  [/^['`]/, 'write " in place of it'],
  [/^[}\]]/, 'delete the comma before it'],
  [/^"(?:[^"\\\p{Cc}]|\\["\\/bfnrtu])*\\/u, 'write a backslash as \\\\'],
  [/^"[^"\p{Cc}]*\p{Cc}/u, 'a text ends on its line: write a line end in it as \\n, a tab as \\t'],
  [/^"[^"]*$/, 'the text has no " at its end'],
  [/^"/, 'a comma or a colon is missing before it'],
  [/^[{[]/, 'a comma is missing before it, or two files were joined'],
  [/^(?:None|nil|undefined|NaN|Infinity)\b/i, 'JSON has no such value: leave the key out'],
  [/^(?:true|false|null)\b/i, 'write true, false or null in small letters'],
  [/^[-+]?[.\d_]|^[xe][\da-f]/i, 'write numbers as 90, 0.5 or 1e6'],
  [/^[=;]/, 'write a colon after a key, a comma after a value, and nothing after the last one'],
  [/^\p{L}/u, 'put texts and keys in double quotes']
]

/** Describes the unexpected token at the start of `rest` and suggests a fix. */
export function diagnoseJson(rest: string): { readonly have: string; readonly hint: string } {
  const [token = ''] = /^(?:\p{L}[\w-]{0,30}|[\d.]{1,30}|\/\/|\/\*|```|[^])?/u.exec(rest) ?? []
  const known = mistakes.find(([pattern]) => pattern.test(rest))?.[1]
  return {
    have: token === '' ? 'the end of the file' : showCharacter(token),
    hint: lookAlikeHint(token) ?? known ?? 'it is strict JSON, as other programs write it'
  }
}
