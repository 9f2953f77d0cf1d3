/** When a log repeats a problem, and when it says that none is left. */
import test from 'brittle'
import { ProblemPrinter } from '../../../../lib/cli/publish/output/problem-printer.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { Problem } from '../../../../lib/core/problems/types.ts'

const failing = (name: string, value: number, severity = 'critical'): Problem => ({
  kind: 'errors',
  severity: severity as Problem['severity'],
  channel: 'stable',
  node: { key: name, name },
  release: 'two',
  text: String(value),
  figure: { value, unit: 'ratio' },
  remedies: []
})

/** The lines for lists that follow each other at intervals of ten seconds. */
function printed(lists: readonly (readonly Problem[])[], json = false): readonly string[] {
  const lines: string[] = []
  const stream = { write: (text: string) => lines.push(text.trim().replace(/ +/g, ' ')) }
  const flags = { json, long: false, quiet: false, verbose: false, progress: true }
  const printer = new ProblemPrinter(new Output(stream, stream, { program: 'test', ...flags }))
  for (const [index, list] of lists.entries())
    printer.print(list, { nodes: [], sample: false, atMs: index * 10 * SECOND })
  return lines
}

test('a share of failed requests is printed again when it has changed much', (t) => {
  const lists = [0.03, 0.05, 0.07, 0.2, 0.3, 0.54, 0.5, 0.1].map((value) => [failing('a', value)])
  t.alike(
    printed([...lists, [failing('a', 0.01, 'warning')]]),
    ['0.03', '0.2', '0.54', '0.1'].map((text) => `PROBLEM a: ${text}`)
  )
})

test('the end of the problems is said once, when every node has had the time to report', (t) => {
  const lists = [[failing('a', 0.2)], [], [failing('b', 0.2)], [], [], [], [], []]
  t.alike(printed(lists), ['PROBLEM a: 0.2', 'PROBLEM b: 0.2', 'no problems are reported any more'])
  const counts = printed(lists, true).map((line) => JSON.parse(line).data.problems.length)
  t.alike(counts, [1, 0, 1, 0], 'JSON has every change at once')
})

test('a second attempt is not called the end of the problems', (t) => {
  const failed = { ...failing('a', 1, 'warning'), kind: 'failed', figure: null } as const
  t.alike(printed([[failed], [], [failed]]), ['problem a: 1', 'problem a: 1'])
})
