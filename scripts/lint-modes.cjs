// An oxlint rule: only lib/core/evidence/modes.ts asks what kind of plan or network a rollout has.
// .oxlintrc.json exempts the code that builds, validates or describes a plan.

const predicates = new Set([
  'hasLastingHold',
  'isFastPlan',
  'isImmediate',
  'isIntermittent',
  'isPaced'
])

/** The fields that give a mode away, with the names of the objects that have them. */
const fields = new Map([
  ['small', /plan$/i],
  ['isOpen', /pool$/i]
])

const message = 'do not test the mode: read a rule of lib/core/evidence/modes.ts, or add one'

/** The last name in `a.b.c`. */
function lastName(node) {
  if (node?.type === 'ChainExpression') return lastName(node.expression)
  return (node?.type === 'MemberExpression' ? node.property : node)?.name ?? ''
}

function create(context) {
  const check = (node, object, field) => {
    if (fields.get(field.name)?.test(lastName(object))) context.report({ node, message })
  }
  return {
    ImportSpecifier(node) {
      if (predicates.has(node.imported.name)) context.report({ node, message })
    },
    MemberExpression: (node) => check(node, node.object, node.property),
    ObjectPattern({ parent, properties }) {
      const object = parent.type === 'Property' ? parent.key : parent.init
      for (const property of properties) if (property.key) check(property, object, property.key)
    }
  }
}

module.exports = { meta: { name: 'upswell' }, rules: { 'no-mode-tests': { create } } }
