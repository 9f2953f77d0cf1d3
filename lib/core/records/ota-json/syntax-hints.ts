import { lookAlikeHint, showCharacter } from '../../base/user-text.ts'

/** Common JSON mistakes and their fixes. The first match applies. */
const mistakes: readonly (readonly [is: RegExp, hint: string])[] = [
  [/^$/, 'the file is empty, or its end was cut off'],
  [/^\/\*(?![^]*\*\/)/, 'the comment has no closing */'],
  [/^(?:\/[/*]|#)/, 'JSON has no comments: delete it (ota.json allows // and /* */)'],
  [/^(?:```|~~~)/, 'delete the lines with ```: they are Markdown code fences'],
  [/^(?:<{7}|={7}|>{7}|\|{7})/, 'resolve the merge conflict and delete its markers'],
  [/^['`]/, 'use double quotes instead'],
  [/^[}\]]/, 'delete the comma before it'],
  [/^"(?:[^"\\\p{Cc}]|\\["\\/bfnrtu])*\\/u, 'write a backslash as \\\\'],
  [/^"[^"\p{Cc}]*\p{Cc}/u, 'a string cannot span lines: write a newline as \\n, a tab as \\t'],
  [/^"[^"]*$/, 'the string has no closing quote'],
  [/^"/, 'a comma or a colon is missing before it'],
  [/^[{[]/, 'a comma is missing before it, or two files were joined'],
  [/^(?:None|nil|undefined|NaN|Infinity)\b/i, 'JSON has no such value: leave the key out'],
  [/^(?:true|false|null)\b/i, 'write true, false or null in lower case'],
  [/^[-+]?[.\d_]|^[xe][\da-f]/i, 'write numbers as 90, 0.5 or 1e6'],
  [/^[=;]/, 'write a colon after a key, a comma after a value, and nothing after the last one'],
  [/^\p{L}/u, 'put strings and keys in double quotes']
]

/** Describes the unexpected token at the start of `rest` and suggests a fix. */
export function diagnoseJson(rest: string): { readonly have: string; readonly hint: string } {
  const [token = ''] = /^(?:\p{L}[\w-]{0,30}|[\d.]{1,30}|\/\/|\/\*|```|[^])?/u.exec(rest) ?? []
  const known = mistakes.find(([pattern]) => pattern.test(rest))?.[1]
  return {
    have: token === '' ? 'the end of the file' : showCharacter(token),
    hint: lookAlikeHint(token) ?? known ?? 'the file must be strict JSON'
  }
}
