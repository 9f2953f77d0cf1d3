/** Turns TypeScript types into the shapes of their JSON, and writes those in TypeScript's notation. */
import { SymbolFlags, TypeFlags, type Checker, type Type } from 'typescript/sync'

interface Field {
  readonly name: string
  readonly isOptional: boolean
  readonly comment: string
  readonly shape: Shape
}

/** `name` is that of the type in the source, if it has one. */
export type Shape = { readonly name?: string } & (
  | { readonly kind: 'plain'; readonly text: string }
  | { readonly kind: 'list'; readonly item: Shape }
  | { readonly kind: 'union'; readonly options: readonly Shape[] }
  | { readonly kind: 'object'; readonly fields: readonly Field[] }
)

const plain = (text: string): Shape => ({ kind: 'plain', text })
const unknown = plain('unknown')
const anyName = '[name: string]'
const lineWidth = 100

export class ShapeReader {
  readonly #checker: Checker
  readonly #shapes = new Map<number, Shape>()

  constructor(checker: Checker) {
    this.#checker = checker
  }

  read(type: Type): Shape {
    const known = this.#shapes.get(type.id)
    if (known !== undefined) return known
    // A type that contains itself is cut off there.
    this.#shapes.set(type.id, unknown)
    const name = nameOf(type)
    const shape = name === 'OutputValue' ? unknown : this.#convert(type)
    const named = name === null || shape.kind === 'plain' ? shape : { ...shape, name }
    this.#shapes.set(type.id, named)
    return named
  }

  #convert(type: Type): Shape {
    if (type.isUnionType()) return this.#union(type.getTypes())
    if (type.isStringLiteralType()) return plain(`'${type.value}'`)
    if (type.isLiteralType()) return plain(String(type.value))
    if (type.flags & TypeFlags.StringLike || isBytes(type)) return plain('string')
    if (type.flags & TypeFlags.NumberLike) return plain('number')
    if (type.flags & TypeFlags.Null) return plain('null')
    if (type.isIntersectionType()) {
      // A view is intersected with `OutputValue` only so that it may be printed.
      const parts = type.getTypes().filter((part) => this.#hasFields(part))
      if (parts.length === 0) return unknown
      return parts.map((part) => this.read(part)).reduce(spreadOf)
    }
    if (!type.isObjectType()) return unknown
    if (type.isTypeReference() && this.#checker.isArrayLikeType(type))
      return { kind: 'list', item: this.#union(this.#checker.getTypeArguments(type)) }
    return { kind: 'object', fields: this.#fields(type) }
  }

  #hasFields(type: Type): boolean {
    const isList = isBytes(type) || this.#checker.isArrayLikeType(type)
    return type.isObjectType() && !isList && type.getProperties().length > 0
  }

  #union(types: readonly Type[]): Shape {
    const defined = types.filter((type) => !isAbsent(type))
    return unionOf(defined.map((type) => this.read(type)))
  }

  #fields(type: Type): readonly Field[] {
    const properties = type.getProperties()
    const types = this.#checker.getTypeOfSymbol(properties)
    const fields = properties.flatMap((property, index) => {
      const own = types[index]
      if (own === undefined || isAbsent(own)) return []
      const mayBeAbsent = own.isUnionType() && own.getTypes().some(isAbsent)
      const isOptional = mayBeAbsent || (property.flags & SymbolFlags.Optional) !== 0
      const comment = property.getDocumentationComment(this.#checker).replaceAll(/\s+/g, ' ')
      return { name: property.name, isOptional, comment, shape: this.read(own) }
    })
    const others = fields.length === 0 ? type.getStringIndexType() : undefined
    if (others === undefined) return fields
    return [{ name: anyName, isOptional: false, comment: '', shape: this.read(others) }]
  }
}

const isAbsent = (type: Type): boolean =>
  (type.flags & (TypeFlags.Undefined | TypeFlags.Never)) !== 0
const isBytes = (type: Type): boolean =>
  /^(?:Uint8Array|Buffer)$/.test(type.getSymbol()?.name ?? '')

/** Generic types such as `Pick` and `Array` say nothing about their content. */
function nameOf(type: Type): string | null {
  const alias = type.getAliasSymbol()
  if (alias !== undefined) return type.getAliasTypeArguments().length === 0 ? alias.name : null
  return type.isClassOrInterface() ? (type.getSymbol()?.name ?? null) : null
}

/**
 * The distinct alternatives, in an order that does not depend on the compiler's. Objects become one,
 * in which a field is optional unless all of them have it.
 */
export function unionOf(shapes: readonly Shape[]): Shape {
  const flat = shapes.flatMap((one) => (one.kind === 'union' ? one.options : one))
  const distinct = [...new Map(flat.map((shape) => [keyOf(shape), shape])).values()]
  const objects = distinct.filter((shape) => shape.kind === 'object')
  const lists = distinct.filter((shape) => shape.kind === 'list')
  const options = new Map(
    [
      ...distinct.filter(({ kind }) => kind !== 'object' && kind !== 'list'),
      ...(objects.length > 1 ? [mergeObjects(objects)] : objects),
      ...(lists.length > 1 ? [mergeLists(lists)] : lists)
    ].map((shape) => [keyOf(shape), shape])
  )
  if (options.has('unknown')) return unknown
  options.delete('never')
  if (options.has('true') && options.delete('false')) options.set('boolean', plain('boolean'))
  for (const key of options.keys()) {
    const wider = key.startsWith("'") ? 'string' : /^(?:true|false)$/.test(key) ? 'boolean' : ''
    if (options.has(wider)) options.delete(key)
  }
  const sorted = [...options].toSorted(([a], [b]) => (rank(a) < rank(b) ? -1 : 1))
  if (sorted.length <= 1) return sorted[0]?.[1] ?? plain('never')
  return { kind: 'union', options: sorted.map(([, shape]) => shape) }
}

/** Puts `null` last. */
const rank = (key: string): string => (key === 'null' ? '~' : key)

function mergeLists(lists: readonly { readonly item: Shape }[]): Shape {
  return { kind: 'list', item: unionOf(lists.map(({ item }) => item)) }
}

function mergeObjects(objects: readonly Shape[]): Shape {
  const all = objects.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)).flatMap(fieldsOf)
  const fields = [...new Set(all.map(({ name }) => name))].map((name) => {
    const forms = all.filter((field) => field.name === name)
    const comments = new Set(forms.map(({ comment }) => comment).filter((text) => text !== ''))
    return {
      name,
      isOptional: forms.length < objects.length || forms.some(({ isOptional }) => isOptional),
      // Different comments each describe only their own alternative.
      comment: comments.size === 1 ? [...comments].join() : '',
      shape: unionOf(forms.map(({ shape }) => shape))
    }
  })
  return { kind: 'object', fields }
}

/** Whether the shape allows any data, and so says nothing. */
export const isOpaque = (shape: Shape): boolean =>
  fieldsOf(shape).some(({ name }) => name === anyName) || shape === unknown

const fieldsOf = (shape: Shape): readonly Field[] => (shape.kind === 'object' ? shape.fields : [])

/** The shape of `{ ...first, ...second }`. */
export function spreadOf(first: Shape, second: Shape): Shape {
  const fields = [...fieldsOf(first), ...fieldsOf(second)]
  return { kind: 'object', fields: [...new Map(fields.map((one) => [one.name, one])).values()] }
}

const keys = new WeakMap<Shape, string>()

/** Equal for shapes that describe the same JSON. */
export function keyOf(shape: Shape): string {
  const key = keys.get(shape) ?? oneLine(shape, keyOf)
  keys.set(shape, key)
  return key
}

function oneLine(shape: Shape, write: (part: Shape) => string): string {
  if (shape.kind === 'plain') return shape.text
  if (shape.kind === 'union') return shape.options.map(write).join(' | ')
  if (shape.kind === 'list') return listOf(shape.item, write(shape.item))
  const fields = shape.fields.map((field) => `${labelOf(field)} ${write(field.shape)}`)
  return fields.length === 0 ? '{}' : `{ ${fields.join(', ')} }`
}

const labelOf = ({ name, isOptional }: Field): string => `${name}${isOptional ? '?' : ''}:`
const listOf = (item: Shape, text: string): string =>
  item.kind === 'union' && !/^\w+$/.test(text) ? `(${text})[]` : `${text}[]`

const pascalCase = (text: string): string =>
  text.replaceAll(/(?:^|\W+)(\w?)/g, (_, letter: string) => letter.toUpperCase())

/** Writes shapes. A long one that occurs several times gets a name, from its type or its field. */
export class ShapeWriter {
  readonly #names = new Map<string, Shape & { readonly name: string }>()

  /** `roots` are the shapes that will be written, each with its tag. */
  constructor(roots: readonly (readonly [string, Shape])[]) {
    const seen = new Set<string>()
    const repeated = new Set<string>()
    const named: (Shape & { readonly name: string })[] = []
    const visit = (shape: Shape, field: string): void => {
      const key = keyOf(shape)
      const name = shape.name ?? (shape.kind === 'object' ? pascalCase(field) : '')
      if (name !== '') named.push({ ...shape, name })
      if (name !== '' && seen.has(key)) return void repeated.add(key)
      seen.add(key)
      if (shape.kind === 'list') visit(shape.item, `${field}-item`)
      if (shape.kind === 'union') for (const option of shape.options) visit(option, field)
      for (const one of fieldsOf(shape)) visit(one.shape, one.name)
    }
    for (const [tag, root] of roots) visit(root, tag)
    const taken = new Set<string>()
    for (const shape of named) {
      const key = keyOf(shape)
      const isWorthIt = repeated.has(key) && key.length > lineWidth
      if (!isWorthIt || taken.has(shape.name) || this.#names.has(key)) continue
      taken.add(shape.name)
      this.#names.set(key, shape)
    }
  }

  /** The definitions of the names that `write` uses. */
  definitions(): readonly string[] {
    return [...this.#names.values()]
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map((shape) => `type ${shape.name} = ${this.#spell(shape, '')}`)
  }

  write(shape: Shape, indent = ''): string {
    return this.#names.get(keyOf(shape))?.name ?? this.#spell(shape, indent)
  }

  #spell(shape: Shape, indent: string): string {
    const inner = `${indent}  `
    const short = oneLine(shape, (part) => this.write(part, shape.kind === 'list' ? indent : inner))
    const fits = !short.includes('\n') && indent.length + short.length <= lineWidth - 20
    if (shape.kind === 'plain' || shape.kind === 'list') return short
    if (shape.kind === 'union') {
      if (fits) return short
      const isWords = shape.options.every(({ kind }) => kind === 'plain')
      if (isWords) return short.replaceAll(/(.{50,}?) \| /g, `$1\n${inner}| `)
      return shape.options.map((option) => this.write(option, indent)).join(' | ')
    }
    if (fits && shape.fields.every(({ comment }) => comment === '')) return short
    const lines = shape.fields.map((field) => {
      const comment = field.comment === '' ? '' : `${inner}// ${field.comment}\n`
      return `${comment}${inner}${labelOf(field)} ${this.write(field.shape, inner)}`
    })
    return `{\n${lines.join('\n')}\n${indent}}`
  }
}
