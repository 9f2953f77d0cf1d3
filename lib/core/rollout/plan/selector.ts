import { cached } from '../../base/memoize.ts'
/** Parses and evaluates label selectors. */

/** A node's labels by name. `platform` is set automatically. */
export type Labels = Readonly<Record<string, string>>

export type LabelMatcher = (labels: Labels) => boolean

const tokenPattern = /\s*(!=|=|\(|\)|,|[A-Za-z0-9][A-Za-z0-9._-]{0,63})/y

/**
 * Parses a selector such as `site = a and not (rack in (1, 2) or canary != yes)`. Comparisons are
 * `=`, `!=`, `in` and `notin`; precedence is `not`, `and`, `or`. A missing label equals no value.
 * Returns null for invalid syntax, which matches no node and is rejected by `propose`.
 */
export function parseSelector(text: string): LabelMatcher | null {
  const tokens = tokenize(text)
  if (tokens === null || tokens.length === 0) return null
  const parser = new Parser(tokens)
  const matcher = parser.either()
  return matcher !== null && parser.isOver ? matcher : null
}

/** Index of the first selector that matches the labels, or -1. */
export function firstMatchingSelector(selectors: readonly string[], labels: Labels): number {
  const matchers = cached(cache, selectors, () => selectors.map(parseSelector))
  return matchers.findIndex((matcher) => matcher?.(labels) === true)
}

/** The same list is evaluated on every decision. */
const cache = new WeakMap<readonly string[], readonly (LabelMatcher | null)[]>()

function tokenize(text: string): readonly string[] | null {
  const tokens: string[] = []
  const end = text.trimEnd().length
  let offset = 0
  while (offset < end) {
    tokenPattern.lastIndex = offset
    const found = tokenPattern.exec(text)?.[1]
    if (found === undefined) return null
    tokens.push(found)
    offset = tokenPattern.lastIndex
  }
  return tokens
}

const keywords: readonly string[] = ['and', 'or', 'not', 'in', 'notin']

/** A recursive descent parser. */
class Parser {
  readonly #tokens: readonly string[]
  #position = 0

  constructor(tokens: readonly string[]) {
    this.#tokens = tokens
  }

  get isOver(): boolean {
    return this.#position === this.#tokens.length
  }

  either(): LabelMatcher | null {
    return this.#joined('or', () => this.#joined('and', () => this.#unary()))
  }

  #joined(operator: 'and' | 'or', read: () => LabelMatcher | null): LabelMatcher | null {
    const operands: LabelMatcher[] = []
    do {
      const next = read()
      if (next === null) return null
      operands.push(next)
    } while (this.#accept(operator))
    return operator === 'and'
      ? (labels) => operands.every((operand) => operand(labels))
      : (labels) => operands.some((operand) => operand(labels))
  }

  #unary(): LabelMatcher | null {
    if (this.#accept('not')) {
      const other = this.#unary()
      return other === null ? null : (labels) => !other(labels)
    }
    if (!this.#accept('(')) return this.#comparison()
    const inside = this.either()
    return this.#accept(')') ? inside : null
  }

  #comparison(): LabelMatcher | null {
    const name = this.#name()
    if (name === null) return null
    const operator = this.#tokens[this.#position++] ?? ''
    const isListed = operator === 'in' || operator === 'notin'
    const values = isListed
      ? this.#list()
      : operator === '=' || operator === '!='
        ? [this.#name()]
        : null
    if (values === null || values.includes(null)) return null
    const isIn = operator === 'in' || operator === '='
    return (labels) => {
      const value = Object.hasOwn(labels, name) ? labels[name] : undefined
      return (value !== undefined && values.includes(value)) === isIn
    }
  }

  #list(): readonly (string | null)[] | null {
    if (!this.#accept('(')) return null
    const values: (string | null)[] = []
    do values.push(this.#name())
    while (this.#accept(','))
    return this.#accept(')') ? values : null
  }

  #name(): string | null {
    const next = this.#tokens[this.#position]
    const isName = next !== undefined && /^[A-Za-z0-9]/.test(next) && !keywords.includes(next)
    if (isName) this.#position++
    return isName ? next : null
  }

  #accept(text: string): boolean {
    const matches = this.#tokens[this.#position] === text
    if (matches) this.#position++
    return matches
  }
}
