// An oxlint rule: no code branches on one of Upswell's messages or cuts one up. It reports a search, a
// cut or a comparison if the string is a message, or if what is sought is made of words. Within a
// file, it follows a value through variables, destructuring, lists and the parameters of functions.
// .oxlintrc.json exempts the one file that reads the sentences of released versions.

const advice =
  "do not match or cut a message: pass its kind and facts, or exempt this line if the text is not Upswell's"

/** The names of fields, variables and parameters that hold a message. */
const messageName =
  /^(?:message|summary|sentence|hint|advice|remedy|purpose|detail|finding|awaited|warning|reason|cause|why)$|[a-z](?:Message|Summary|Sentence|Hint|Advice|Remedy|Detail|Finding|Warning)$/
/** These hold a message as a field. As a variable they are as often a user's input. */
const messageField = /^(?:text|command)$/
const shownName = /^(?:text|line)$/
/** These are as often a code, so only a search or a cut is reported. */
const codeName = /^(?:reason|cause|why|purpose|finding|command|detail)$/
const listName = /^(?:messages|sentences|hints|reasons|warnings|notes|causes|details)$/
/** Functions that return a message, and imported constants that are a part of one. */
const writerName = /^(?:errorMessage|describe[A-Z]\w*|summarize[A-Z]\w*)$/
const fragmentName = /[a-z](?:Text|Advice|Detail|Note|Sentence|Message)$/
/** What other programs have written. */
const foreignName = /^(?:output|stdout|stderr|source|body)$/
/** In a file that reads other programs, these hold the words of those. */
const neutralName = /^(?:message|text|command|errorMessage)$/
/** The name of a signal has words, but is an identifier that nodes store. */
const storedName = /^signal$|Signal$/

const searches = new Set(
  'includes startsWith endsWith indexOf lastIndexOf search match matchAll'.split(' ')
)
const cuts = new Set('split slice substring substr replace replaceAll'.split(' '))
/** Looking for one message among others finds out which kind they are. */
const listSearches = new Set(['includes', 'indexOf', 'lastIndexOf'])
const lookups = new Set(['has', 'get', 'includes', 'indexOf'])
const patternMethods = new Set(['test', 'exec'])
/** Methods whose result is still the same message, or a list of them. */
const conversions = new Set(
  'trim trimStart trimEnd toLowerCase toUpperCase normalize toString concat'.split(' ')
)
const selections = new Set('filter slice toReversed toSorted concat'.split(' '))
const picks = new Set('at find findLast join pop shift'.split(' '))
const iterations = new Set(
  'map flatMap filter some every find findLast findIndex findLastIndex forEach'.split(' ')
)
const comparisons = new Set(['===', '!==', '==', '!='])
const wrappers = new Set([
  'ChainExpression',
  'ParenthesizedExpression',
  'TSAsExpression',
  'TSNonNullExpression',
  'TSSatisfiesExpression'
])

function unwrap(node) {
  if (node?.type === 'AwaitExpression') return unwrap(node.argument)
  return wrappers.has(node?.type) ? unwrap(node.expression) : node
}

function keyOf({ computed, property, key = property }) {
  if (key.type === 'PrivateIdentifier') return ''
  return String((computed ? key.value : (key.name ?? key.value)) ?? '')
}

const lastName = (node) => (node.type === 'MemberExpression' ? keyOf(node) : (node.name ?? ''))

/** `{ object, method }` of `object.method(…)`. */
function methodCall(node) {
  const callee = node?.type === 'CallExpression' ? unwrap(node.callee) : null
  return callee?.type === 'MemberExpression' ? { object: callee.object, method: keyOf(callee) } : {}
}

/** The expressions of which the value is one, or is made. */
function partsOf(node) {
  if (node.type === 'ConditionalExpression') return [node.consequent, node.alternate]
  if (node.type === 'LogicalExpression') return [node.left, node.right]
  if (node.type === 'BinaryExpression' && node.operator === '+') return [node.left, node.right]
  return node.type === 'TemplateLiteral' ? node.expressions : []
}

/** Follows the variables of one file back to where their values come from. */
class Origins {
  #sourceCode

  constructor(sourceCode) {
    this.#sourceCode = sourceCode
  }

  variableOf(identifier) {
    for (let scope = this.#sourceCode.getScope(identifier); scope; scope = scope.upper) {
      const variable = scope.set.get(identifier.name)
      if (variable) return variable
    }
    return null
  }

  /** Each origin is a `value`, a `field` by its name, an `elementOf` a list, or an `imported` name. */
  of(identifier) {
    const variable = this.variableOf(identifier)
    const assigned = (variable?.references ?? []).flatMap(({ identifier: { parent }, init }) =>
      !init && parent.type === 'AssignmentExpression' && parent.left.name === identifier.name
        ? [{ value: parent.right }]
        : []
    )
    return [...(variable?.identifiers ?? []).flatMap((one) => this.#ofBinding(one)), ...assigned]
  }

  #ofBinding(node) {
    const { parent } = node
    if (parent.type === 'ImportSpecifier') return [{ imported: parent.imported.name }]
    if (parent.type === 'AssignmentPattern') return this.#ofBinding(parent)
    if (parent.type === 'Property') return [{ field: keyOf(parent) }]
    if (parent.type === 'ArrayPattern')
      return this.#ofBinding(parent).flatMap(({ value }) => (value ? [{ elementOf: value }] : []))
    if (parent.type === 'VariableDeclarator') {
      const loop = parent.parent.parent
      if (loop.type === 'ForOfStatement' && !parent.init) return [{ elementOf: loop.right }]
      return parent.init ? [{ value: parent.init }] : []
    }
    return parent.params?.includes(node)
      ? this.#ofParameter(parent, parent.params.indexOf(node))
      : []
  }

  #ofParameter(fn, index) {
    const name = fn.id ?? (fn.parent.type === 'VariableDeclarator' ? fn.parent.id : null)
    const variable = name?.type === 'Identifier' ? this.variableOf(name) : null
    const uses = [fn, ...(variable?.references ?? []).map(({ identifier }) => identifier)]
    return uses.flatMap((use) => {
      const call = use.parent
      if (call.type !== 'CallExpression') return []
      if (call.callee === use)
        return call.arguments[index] ? [{ value: call.arguments[index] }] : []
      const { object, method } = methodCall(call)
      return index === 0 && iterations.has(method) ? [{ elementOf: object }] : []
    })
  }
}

/** Tells what an expression holds. `seen` ends the search at a variable that refers to itself. */
class Values {
  #origins
  #showsText

  constructor(sourceCode, showsText) {
    this.#origins = new Origins(sourceCode)
    this.#showsText = showsText
  }

  #someOrigin(node, seen, test) {
    if (seen.has(node)) return false
    seen.add(node)
    return this.#origins.of(node).some(test)
  }

  /** `isName` says which names count. */
  isMessage(wrapped, isName, seen = new Set()) {
    const node = unwrap(wrapped)
    const again = (other) => this.isMessage(other, isName, seen)
    const isField = (name) => isName(name) && (messageName.test(name) || messageField.test(name))
    if (node.type === 'MemberExpression')
      return isField(keyOf(node)) || (node.computed && this.isList(node.object, isName, seen))
    if (node.type === 'CallExpression') {
      const { object, method } = methodCall(node)
      if (conversions.has(method)) return again(object)
      if (picks.has(method)) return this.isList(object, isName, seen)
      const { name = '' } = node.callee
      if (name === 'String') return node.arguments.some((one) => one.name === 'error' || again(one))
      if (writerName.test(name)) return isName(name)
      // A function such as `escapeText` returns the message that it gets.
      const [first] = node.arguments
      return name !== '' && first !== undefined && this.isProseMessage(first, isName, seen)
    }
    if (node.type !== 'Identifier') return partsOf(node).some(again)
    if (isName(node.name) && messageName.test(node.name)) return true
    if (this.#showsText && shownName.test(node.name)) return true
    return this.#someOrigin(
      node,
      seen,
      ({ value, field, elementOf }) =>
        (value && again(value)) ||
        (field && isField(field)) ||
        (elementOf && this.isList(elementOf, isName, seen))
    )
  }

  isProseMessage(node, isName, seen) {
    return this.isMessage(node, (name) => isName(name) && isProse(name), seen)
  }

  isList(wrapped, isName, seen) {
    const node = unwrap(wrapped)
    const again = (other) => this.isList(other, isName, seen)
    if (node.type === 'MemberExpression') return listName.test(keyOf(node))
    if (node.type === 'ArrayExpression')
      return node.elements.some((one) =>
        one?.type === 'SpreadElement'
          ? again(one.argument)
          : one && this.isProseMessage(one, isName, seen)
      )
    const { object, method } = methodCall(node)
    if (selections.has(method)) return again(object)
    if (node.type !== 'Identifier') return partsOf(node).some(again)
    if (listName.test(node.name)) return true
    return this.#someOrigin(
      node,
      seen,
      ({ value, field }) => (value && again(value)) || listName.test(field ?? '')
    )
  }

  /** Whether it is a literal, a template in place, or the name of a fixed text. */
  isConstant(wrapped, seen = new Set()) {
    const node = unwrap(wrapped)
    if (node.type === 'MemberExpression') return node.object.name === 'sentences'
    if (node.type !== 'Identifier')
      return isText(node) && (seen.size === 0 || !node.expressions?.length)
    const origins = seen.has(node) ? [] : this.#origins.of(node)
    seen.add(node)
    const [{ value, imported } = {}] = origins
    return origins.length === 1 && (value ? this.isConstant(value, seen) : imported !== undefined)
  }

  /** Whether a string, a pattern or a list of them has words. A code or a path has none. */
  hasWords(wrapped, seen = new Set()) {
    const node = unwrap(wrapped)
    const again = (other) => other !== null && this.hasWords(other, seen)
    if (node.type === 'Literal') return hasWords(node.regex?.pattern ?? node.value)
    if (node.type === 'TemplateLiteral')
      return (
        hasWords(node.quasis.map(({ value }) => value.raw).join('0')) || partsOf(node).some(again)
      )
    if (node.type === 'ArrayExpression') return node.elements.some(again)
    if (['RegExp', 'Set', 'Map'].includes(node.callee?.name)) return node.arguments.some(again)
    if (node.type === 'MemberExpression') return node.object.name === 'sentences'
    if (node.type !== 'Identifier') return partsOf(node).some(again)
    return this.#someOrigin(
      node,
      seen,
      ({ value, elementOf = value, imported }) =>
        (elementOf && again(elementOf)) || fragmentName.test(imported ?? '')
    )
  }
}

const hasWords = (value) =>
  typeof value === 'string' && /\b[A-Za-z]{2,}[:,;]?(?: |\\s\+?)[a-z]{2,}\b/.test(value)
const isAny = () => true
const isProse = (name) => !codeName.test(name)
const isText = ({ type, value }) =>
  type === 'TemplateLiteral' || (typeof value === 'string' && value !== '')
/** Such a function may well turn a message into a code. */
const isPlainCall = ({ callee }) => callee?.type === 'Identifier' && !writerName.test(callee.name)
const isOtherValue = (node) =>
  node.name === 'undefined' || (node.type === 'Literal' && !isText(node))

/** The checks of one file. Each says whether a node reads a message. */
class Checks {
  #values
  #readsOtherPrograms

  constructor({ sourceCode, options: [{ readsOtherPrograms = false, showsText = false } = {}] }) {
    this.#values = new Values(sourceCode, showsText)
    this.#readsOtherPrograms = readsOtherPrograms
  }

  #isMessage(node, isName = isAny) {
    const counts = (name) => isName(name) && !(this.#readsOtherPrograms && neutralName.test(name))
    return this.#values.isMessage(node, counts)
  }

  /** Whether `pattern` looks for words in `subject`. */
  #seeksWords(pattern, subject) {
    const isForeign = this.#readsOtherPrograms || foreignName.test(lastName(unwrap(subject)))
    return !isForeign && this.#values.hasWords(pattern)
  }

  call(node) {
    const { object, method } = methodCall(node)
    const [first] = node.arguments
    if (first === undefined) return false
    if (patternMethods.has(method)) return this.#isMessage(first) || this.#seeksWords(object, first)
    const isLookup = lookups.has(method) && this.#isMessage(first, isProse)
    if (isLookup && this.#seeksWords(object, first)) return true
    const seeksMessage = listSearches.has(method) && isProse(lastName(unwrap(first)))
    if (seeksMessage && this.#values.isList(object, isAny, new Set())) return true
    if (!searches.has(method) && !cuts.has(method)) return false
    return this.#isMessage(object) || this.#seeksWords(first, object)
  }

  /** Two messages may be compared with each other, to leave out one that repeats. */
  comparison(one, other) {
    // A template of codes, such as a state and an event, is no message.
    if (isOtherValue(one) || isOtherValue(other) || one.type === 'TemplateLiteral') return false
    if ([one, other].some(({ name = '' }) => storedName.test(name))) return false
    if (this.#values.isConstant(other) && this.#seeksWords(other, one)) return true
    return isText(other) && !isPlainCall(one) && this.#isMessage(one, isProse)
  }
}

function create(context) {
  const checks = new Checks(context)
  const reportIf = (isRead, node) => isRead && context.report({ node, message: advice })
  return {
    CallExpression: (node) => reportIf(checks.call(node), node),
    BinaryExpression(node) {
      const { operator, left, right } = node
      if (!comparisons.has(operator)) return
      reportIf(checks.comparison(left, right) || checks.comparison(right, left), node)
    },
    SwitchCase(node) {
      reportIf(node.test && checks.comparison(node.parent.discriminant, node.test), node)
    }
  }
}

const schema = [
  {
    type: 'object',
    properties: {
      // The file's job is to read what other programs print, so it may look for words.
      readsOtherPrograms: { type: 'boolean' },
      // The file writes for people, so every `text` and `line` in it is a message.
      showsText: { type: 'boolean' }
    },
    additionalProperties: false
  }
]

module.exports = {
  meta: { name: 'messages' },
  rules: { 'no-matching': { meta: { schema }, create } }
}
