import { OtaError } from '../../../core/base/errors.ts'
import { normalizeLine } from '../../../core/base/user-text.ts'
import type { Labels } from '../../../core/rollout/plan/selector.ts'

const labelsMax = 32
const namePattern = /^[a-z0-9][a-z0-9._-]{0,31}$/
const valuePattern = /^[A-Za-z0-9._-]{0,64}$/

/** Parses `name=value,...`. Throws `USAGE`. */
export function parseLabels(text: string): Labels {
  const pairs = text.split(',').filter((pair) => pair !== '')
  return Object.fromEntries(
    pairs.map((pair) => {
      const separator = pair.indexOf('=')
      if (separator > 0)
        return [pair.slice(0, separator), normalizeLine(pair.slice(separator + 1))] as const
      throw new OtaError('USAGE', `invalid label "${pair}": expected name=value`)
    })
  )
}

/** Applies `updates`, in which an empty value removes a label. Throws `USAGE`. */
export function updateLabels(current: Labels, updates: Labels): Labels {
  for (const [name, value] of Object.entries(updates)) {
    if (namePattern.test(name) && valuePattern.test(value)) continue
    throw new OtaError('USAGE', `invalid label "${name}=${value}"`, {
      hint: 'use name=value with letters, digits, dots and dashes; name= removes a label'
    })
  }
  const all = Object.entries({ ...current, ...updates }).filter(([, value]) => value !== '')
  if (all.length > labelsMax) throw new OtaError('USAGE', `a node has at most ${labelsMax} labels`)
  return Object.fromEntries(all)
}
