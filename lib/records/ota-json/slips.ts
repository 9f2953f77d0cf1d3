import { mendCharacter, showCharacter } from '../../base/typed.ts'

/** What people write where JSON has something else, and how to mend it; the first that fits. */
const slips: readonly (readonly [is: RegExp, hint: string])[] = [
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

/** What stands at the head of `rest`, where JSON needs something else, and the way out. */
export function mendJson(rest: string): { readonly have: string; readonly hint: string } {
  const [word = ''] = /^(?:\p{L}[\w-]{0,30}|[\d.]{1,30}|\/\/|\/\*|```|[^])?/u.exec(rest) ?? []
  const known = slips.find(([is]) => is.test(rest))?.[1]
  return {
    have: word === '' ? 'the end of the file' : showCharacter(word),
    hint: mendCharacter(word) ?? known ?? 'it is strict JSON, as other programs write it'
  }
}
