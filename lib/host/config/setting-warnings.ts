/** Finds settings that are valid, but do not have the effect that the operator expects. */
import * as v from 'valibot'
import { inlineWarning } from './env-file.ts'
import { knownKeys, schema, type NodeConfig } from './schema.ts'

export function settingWarnings({
  app,
  hooks
}: NodeConfig): readonly { key: string; text: string }[] {
  const warnings = Object.entries(app.env).flatMap(([name, value]) => {
    const text = misplacedKey(name, value) ?? inlineWarning(name, value)
    return text === null ? [] : [{ key: `app.env.${name}`, text }]
  })
  if (hooks.finally === null || hooks.before !== null) return warnings
  const text =
    'this hook runs only after hooks.before, which is not set; to run a command after each successful upgrade, use hooks.after'
  return [...warnings, { key: 'hooks.finally', text }]
}

/** A line that is appended to a file belongs to its last table, which is often `[app.env]`. */
function misplacedKey(name: string, value: string): string | null {
  const accepts = (section: string, text: string): boolean =>
    v.is(schema, section === '' ? { [name]: text } : { [section]: { [name]: text } })
  // A key that takes any word, such as `host`, is as likely to be a variable of the app.
  const section = Object.keys(knownKeys).find(
    (one) => knownKeys[one]?.includes(name) && accepts(one, value) && !accepts(one, 'word')
  )
  if (section === undefined) return null
  const place = section === '' ? 'above the first table' : `under [${section}]`
  return `under [app.env], ${name} is only a variable of the app; if you mean the node's setting, move it ${place}`
}
