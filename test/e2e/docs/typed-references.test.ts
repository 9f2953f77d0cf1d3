/** Compares the references of the JSON output and of the library with the types in the source. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import test from 'brittle'
import { SignatureKind, SymbolFlags, type Checker, type Type } from 'typescript/sync'
import { generatePages } from '../../../scripts/docs.ts'
import { withProject } from '../../../scripts/json-reference/program.ts'
import { codeSpans, readSection } from '../../support/docs/tables.ts'

const jsonPage = 'docs/reference/json.md'

test('the reference of the JSON output is current', { timeout: 120_000 }, (t) => {
  const text = generatePages((path) => path === jsonPage).get(jsonPage)
  t.ok(readFileSync(jsonPage, 'utf8') === text, `${jsonPage}: npm run docs`)
})

test("the reference finds a command's lines in each way that the code prints them", (t) => {
  const expected = {
    'ota-node doctor': /^finding: [^]*^final: \{ ok: number, warn: number, fail: number \}/m,
    'ota-node hold': /^hold: \{[^]*untilMs\?: /m,
    'ota-node trust': /^trust: \{[^]*join: /m,
    'ota-publish retire': /^retire: \{[^}]*channel: string[^}]*request: /m,
    'ota-publish release': /^review: \{[^]*artifacts\?: [^]*^final: \{[^]*lacking\?: /m,
    'ota-publish promote': /\[`rollout`\]\(#ota-publish-release\)/
  }
  for (const [command, pattern] of Object.entries(expected))
    t.ok(pattern.test(readSection(jsonPage, command)), command)
  t.absent(readSection(jsonPage, 'ota-node join').includes('finding'), "no other command's lines")
})

const entryPoints = [
  'lib/index.ts',
  'lib/library/updater/index.ts',
  'lib/library/app/index.ts',
  'lib/publisher/api/index.ts'
]
/** The app supplies these, so they only name what Upswell uses of them. */
const foreignTypes = new Set(['OwnStore', 'OwnSwarm', 'RuntimeAbortSignal', 'BootstrapNodes'])

/** The types that a program can reach from `type`. */
function partsOf(checker: Checker, type: Type): readonly Type[] {
  if (type.isUnionType() || type.isIntersectionType()) return type.getTypes()
  const signatures = checker.getSignaturesOfType(type, SignatureKind.Call)
  return [
    ...(type.isTypeReference() ? checker.getTypeArguments(type) : []),
    ...signatures.flatMap((signature) => [
      ...checker.getTypeOfSymbol(signature.getParameters()),
      checker.getReturnTypeOfSignature(signature)
    ])
  ]
}

/** The exported values, and the options, methods and fields that they lead to. */
function publicNames(): ReadonlySet<string> {
  return withProject(entryPoints, ({ checker }) => {
    const exported = entryPoints
      .flatMap((file) => checker.getExportsOfModule(checker.getSymbolOfSourceFile(resolve(file))!))
      .map((symbol) =>
        symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
      )
    const values = exported.filter(({ flags }) => flags & SymbolFlags.Value)
    const names = new Set(values.map(({ name }) => name))
    const types = new Set([
      ...checker.getTypeOfSymbol(values.filter(({ flags }) => flags & SymbolFlags.Function)),
      ...exported.map((symbol) => checker.getDeclaredTypeOfSymbol(symbol))
    ])
    for (const type of types) {
      if (foreignTypes.has((type.getAliasSymbol() ?? type.getSymbol())?.name ?? '')) continue
      for (const part of partsOf(checker, type)) types.add(part)
      const members = type
        .getProperties()
        .filter(({ declarations }) => declarations[0]?.path.startsWith(resolve('lib')))
        .filter(({ name }) => /^[a-z]/.test(name))
      for (const { name } of members) names.add(name)
      for (const member of checker.getTypeOfSymbol(members)) types.add(member)
    }
    return names
  })
}

test("the library's reference names every export, option and field", { timeout: 120_000 }, (t) => {
  const prose = readFileSync('docs/reference/library.md', 'utf8').replaceAll(/^```[^]*?^```$/gm, '')
  const named = new Set(codeSpans(prose).flatMap((span) => span.match(/\w+/g) ?? []))
  const names = [...publicNames()]
  t.ok(names.includes('uploadBytesPerSecond') && names.includes('supervised'), 'members are found')
  t.alike(
    names.filter((name) => !named.has(name)),
    []
  )
})
