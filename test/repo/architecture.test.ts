/** The functions that the pages in `lib/` name exist. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'brittle'
import { pagesIn } from '../support/docs/pages.ts'

/** `name` is an exported function or interface, or `Class.method`. */
function defines(path: string, name: string): boolean {
  const source = readFileSync(path, 'utf8')
  const [first, method] = name.split('.')
  if (method === undefined)
    return new RegExp(`^export (?:async )?(?:function|interface) ${first}\\b`, 'm').test(source)
  const [body = ''] = new RegExp(`^export class ${first}\\b[^]*?^}`, 'm').exec(source) ?? []
  return new RegExp(`^ {2}(?:async )?${method}[(<]`, 'm').test(body)
}

test('a link from a name to a source file leads to the definition', (t) => {
  const links = pagesIn('lib').flatMap((page) =>
    [...readFileSync(page, 'utf8').matchAll(/\[`(\w+(?:\.(?!ts`)\w+)?)`\]\(([^)]+\.ts)\)/g)].map(
      ([, name = '', path = '']) => [join(dirname(page), path), name] as const
    )
  )
  t.alike(
    links.filter(([path, name]) => !defines(path, name)),
    []
  )
  t.ok(links.length >= 30, `${links.length} links`)
  t.absent(defines('lib/core/blame/blame.ts', 'missing'))
  t.absent(defines('lib/core/evidence/pool.ts', 'Pool.missing'))
})
