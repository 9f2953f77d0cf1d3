/** Finds the JSON lines that each command may print, by following its code through `lib/cli`. */
import { resolve } from 'node:path'
import type { Identifier, Node } from 'typescript/ast'
import * as is from 'typescript/ast/is'
import type { Project } from 'typescript/sync'
import { descendants } from './program.ts'
import { isOpaque, ShapeReader, type Shape } from './shapes.ts'

export interface Line {
  /**
   * `printed` by a call of `Output`, or `returned` as the command's result. A command that signs a
   * decision passes its own line on, as a `decision`, and the code that prints it adds to it.
   */
  readonly kind: 'printed' | 'returned' | 'decision' | 'addition'
  /** Several if the code chooses one, and none if it takes the command's name. */
  readonly tags: readonly string[]
  readonly shape: Shape
}

/** What a statement at the top of a file does by itself. */
interface Summary {
  readonly lines: readonly Line[]
  /** The statements whose functions it names, and those whose results it returns. */
  readonly uses: readonly Node[]
  readonly returns: readonly Node[]
}

function propertyOf(node: Node, name: string): Node | undefined {
  if (!is.isObjectLiteralExpression(node)) return undefined
  for (const property of node.properties) {
    if (is.isSpreadAssignment(property) || !is.isIdentifier(property.name)) continue
    if (property.name.text !== name) continue
    return is.isPropertyAssignment(property) ? property.initializer : property.name
  }
  return undefined
}

/** The last name in `a.b.c`. */
function nameIn(node: Node): Identifier | undefined {
  const last = is.isPropertyAccessExpression(node) ? node.name : node
  return is.isIdentifier(last) ? last : undefined
}

function calleeOf(node: Node): Identifier | undefined {
  return is.isCallExpression(node) || is.isNewExpression(node) ? nameIn(node.expression) : undefined
}

/** The function that a node calls, or the two between which it may choose. */
function functionsAt(node: Node): readonly Identifier[] {
  if (is.isConditionalExpression(node))
    return [node.whenTrue, node.whenFalse].filter(is.isIdentifier)
  const callee = calleeOf(node)
  return callee === undefined ? [] : [callee]
}

/** The command that a node defines, as `{ name: 'NAME', run }` or as `someCommand('NAME')`. */
function commandOf(node: Node): string | null {
  const isFactory = is.isCallExpression(node) && calleeOf(node)?.text.endsWith('Command') === true
  const name = isFactory ? node.arguments[0] : propertyOf(node, 'run') && propertyOf(node, 'name')
  return name !== undefined && is.isStringLiteral(name) ? name.text : null
}

/** The nodes that make up what the functions among `nodes` return, also through variables. */
function returnedAmong(nodes: readonly Node[]): ReadonlySet<Node> {
  const variables = nodes.filter(is.isVariableDeclaration)
  const returned = new Set<Node>()
  const visit = (node: Node | undefined): void => {
    if (node === undefined || returned.has(node)) return
    returned.add(node)
    // Whatever else a result with its own `data` takes over is no data.
    if (propertyOf(node, 'data') !== undefined) return
    node.forEachChild(visit)
    if (!is.isIdentifier(node)) return
    for (const { name, initializer } of variables)
      if (descendants(name).some((part) => is.isIdentifier(part) && part.text === node.text))
        visit(initializer)
  }
  for (const node of nodes) {
    if (is.isReturnStatement(node)) visit(node.expression)
    else if (is.isArrowFunction(node) && !is.isBlock(node.body)) visit(node.body)
  }
  return returned
}

export class LineFinder {
  readonly #project: Project
  readonly #shapes: ShapeReader
  readonly #folder: string
  readonly #summaries = new Map<Node, Summary>()

  /** It follows only the code below `folder`. */
  constructor(project: Project, folder: string) {
    this.#project = project
    this.#shapes = new ShapeReader(project.checker)
    this.#folder = resolve(folder)
  }

  /** The lines of each command that one of `files` defines. */
  commandsIn(files: readonly string[]): ReadonlyMap<string, readonly Line[]> {
    const { program } = this.#project
    const nodes = files
      .flatMap((file) => program.getSourceFile(resolve(file)) ?? [])
      .flatMap(descendants)
    return new Map(
      nodes.flatMap((node) => {
        const name = commandOf(node)
        if (name === null) return []
        const handlers = [node, ...this.#summarize(node).uses]
        const lines = [
          ...this.#follow(handlers, 'uses').filter(({ kind }) => kind !== 'returned'),
          ...this.#follow(handlers, 'returns').filter(({ kind }) => kind === 'returned')
        ]
        return [[name, lines] as const]
      })
    )
  }

  #follow(starts: readonly Node[], edge: 'uses' | 'returns'): readonly Line[] {
    const reached = new Set(starts)
    for (const node of reached) for (const next of this.#summarize(node)[edge]) reached.add(next)
    return [...reached].flatMap((node) => this.#summarize(node).lines)
  }

  #summarize(statement: Node): Summary {
    const known = this.#summaries.get(statement)
    if (known !== undefined) return known
    const nodes = descendants(statement)
    const returned = returnedAmong(nodes)
    const callees = nodes.flatMap(functionsAt)
    const types = this.#project.checker.getTypeAtLocation(callees)
    const calls = callees.flatMap((callee, index) => {
      const [declaration] = types[index]?.getSymbol()?.declarations ?? []
      let target: Node | undefined = declaration?.path.startsWith(this.#folder)
        ? declaration.resolve()
        : undefined
      while (target !== undefined && !is.isSourceFile(target.parent)) target = target.parent
      // `Output` itself prints whatever it is given.
      const isOutput = target && is.isClassDeclaration(target) && target.name?.text === 'Output'
      return target === undefined || isOutput ? [] : { callee, target }
    })
    const uses = calls.map(({ target }) => target)
    const summary = {
      lines: nodes.flatMap((node) => this.#linesAt(node, returned.has(node), uses)),
      uses,
      returns: calls.filter(({ callee }) => returned.has(callee)).map(({ target }) => target)
    }
    this.#summaries.set(statement, summary)
    return summary
  }

  #linesAt(node: Node, isReturned: boolean, uses: readonly Node[]): readonly Line[] {
    const method = calleeOf(node)?.text
    if (is.isCallExpression(node) && (method === 'result' || method === 'conclude')) {
      const [tag, data] = node.arguments
      if (tag === undefined || data === undefined) return []
      const lines = this.#lines(
        nameIn(tag)?.text === 'tag' ? 'addition' : 'printed',
        tag,
        data,
        uses
      )
      if (method === 'result') return lines
      return lines.flatMap((line) => [line, { ...line, kind: 'returned' }])
    }
    const [tag, data] = [propertyOf(node, 'tag'), propertyOf(node, 'data')]
    if (data === undefined) return []
    if (tag !== undefined) return this.#lines('decision', tag, data, uses)
    return isReturned ? this.#lines('returned', data, data, uses) : []
  }

  #lines(kind: Line['kind'], tag: Node, data: Node, uses: readonly Node[]): readonly Line[] {
    const { checker } = this.#project
    const type = checker.getTypeAtLocation(tag)
    const types = type.isUnionType() ? type.getTypes() : [type]
    const tags = types.flatMap((one) => (one.isStringLiteralType() ? one.value : []))
    const shape = this.#shapes.read(checker.getTypeAtLocation(this.#uncast(data)))
    if (!isOpaque(shape) || !is.isPropertyAccessExpression(data)) return [{ kind, tags, shape }]
    // For `made.data`, the functions that made it know more than its declared type.
    const made = this.#follow(uses, 'returns').filter((line) => line.kind === 'returned')
    return made.map((line) => ({ kind, tags, shape: line.shape }))
  }

  /** For `const data = view as OutputValue`, the expression `view`. */
  #uncast(data: Node): Node {
    const symbol = is.isIdentifier(data) ? this.#project.checker.getResolvedSymbol(data) : undefined
    const declaration = symbol?.valueDeclaration?.resolve()
    let value = declaration && is.isVariableDeclaration(declaration) && declaration.initializer
    if (!value || !is.isAsExpression(value)) return data
    while (is.isAsExpression(value)) value = value.expression
    return value
  }
}
