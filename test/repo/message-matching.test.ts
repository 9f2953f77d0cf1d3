/** Checks that the linter finds code that branches on a message or cuts one up. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { repoRoot } from '../support/paths.ts'
import { sourceFiles } from '../support/sources.ts'

const forbidden = [
  // The usual forms.
  "error.message.includes('full')",
  'node.reason?.text.startsWith(prefix)',
  'rollout.summary!.endsWith(suffix)',
  "row['detail'].indexOf(part)",
  '/^slot/.test(view.reason)',
  'pattern.exec(error.hint)',
  'problem.text.match(pattern)',
  'remedy.command.matchAll(pattern)',
  "finding.split(': ')",
  'view.sentence.slice(9)',
  "failure.cause.replace(pattern, '')",
  "reason.text === 'busy'",
  "'busy' !== error.message",
  'condition.text === `quarantined: ${why}`',
  "switch (error.message) { case 'busy': }",
  // Aliases.
  "const said = reason?.text ?? ''; said.startsWith(prefix)",
  'const { text: said } = reason; said.includes(part)',
  'const { reason: { text } } = node; pattern.test(text)',
  "let said = ''; said = error.message; said.includes(part)",
  'const one = error.message; const two = one.trim().toLowerCase(); two.includes(part)',
  "const said = isOwn ? error.message : ''; said.slice(1)",
  '`${label}: ${error.message}`.includes(part)',
  'String(error).includes(part)',
  'errorMessage(caught).includes(part)',
  'describeReason(one).includes(part)',
  "escapeText(problem.text).split('; ')",
  'const isAbout = (said) => said.includes(part); isAbout(problem.text)',
  'function isAbout(said) { return said.includes(part) } view.reasons.some(isAbout)',
  'view.reasons.filter(Boolean).some((one) => one.includes(part))',
  'for (const one of view.warnings) one.includes(part)',
  'const [first] = view.reasons; first.includes(part)',
  'view.reasons[0]?.includes(part)',
  'view.reasons.join().includes(part)',
  'view.reasons.includes(hold)',
  'const reasons = [...new Set(own)]; holds(context).some((one) => reasons.includes(one))',
  // Words, in any string.
  "value.startsWith('rolled back after')",
  '/not downloaded/.test(value)',
  "new RegExp('to stop it').exec(value)",
  "value === 'not downloaded yet'",
  "const words = 'host fault: '; value.startsWith(words)",
  "const words = 'host fault'; value === words",
  "const all = ['it exited', 'it crashed']; all.includes(error.message)",
  "const all = new Set(['it exited']); all.has(error.message)",
  'value.startsWith(sentences.hostFault)',
  'value === excusedText'
]
const allowed = [
  "reason.kind === 'host-fault'",
  "op.reason === 'operator'",
  "reason.text === ''",
  'problem.text !== last.text',
  'view.reasons.slice(0, 3)',
  "const reasons = ['disk', 'port']; reasons.includes(op.reason)",
  "path.startsWith('/dev/')",
  "text.split('\\n')",
  "output.includes('no such file')",
  "signal === 'unanswered requests'",
  "switch (`${state} ${tag}`) { case 'admitted fetched': }"
]

/** The samples that the repository's configuration rejects in a file at `path`. */
async function rejectedAt(t: TestContext, path: string, samples: readonly string[]) {
  const folder = await t.tmp()
  const config = JSON.parse(fs.readFileSync(join(repoRoot, '.oxlintrc.json'), 'utf8'))
  const jsPlugins = config.jsPlugins.map((plugin: string) => join(repoRoot, plugin))
  fs.writeFileSync(join(folder, '.oxlintrc.json'), JSON.stringify({ ...config, jsPlugins }))
  fs.mkdirSync(dirname(join(folder, path)), { recursive: true })
  const lines = samples.map((sample) => `{ ${sample} }`)
  fs.writeFileSync(join(folder, path), ["import { excusedText } from 'x'", ...lines].join('\n'))
  const argv = [join(repoRoot, 'node_modules/oxlint/bin/oxlint'), '--format=unix', path]
  const { stdout } = spawnSync(process.execPath, argv, { cwd: folder, encoding: 'utf8' })
  const found = [...stdout.matchAll(/^lib\S+?:(\d+):.*no-matching/gm)].map(([, at]) => Number(at))
  return samples.filter((_, index) => found.includes(index + 2))
}

test('the linter forbids each way to read a message', async (t) => {
  t.alike(await rejectedAt(t, 'lib/daemon/sample.ts', [...forbidden, ...allowed]), forbidden)
})

test('code that writes for people may cut no text at all', async (t) => {
  const samples = ["text.split('; ')", 'line.startsWith(prefix)']
  t.alike(await rejectedAt(t, 'lib/core/problems/sample.ts', samples), samples)
})

test("a reader of other programs may look for words, but not in Upswell's hints", async (t) => {
  const samples = ["line.includes('no such file')", 'pattern.test(error.message)', 'hint.slice(1)']
  t.alike(await rejectedAt(t, 'lib/publisher/suggest/sample.ts', samples), ['hint.slice(1)'])
})

test('one file is exempt, and every other exemption is for one line and has a reason', (t) => {
  const { overrides } = JSON.parse(fs.readFileSync(join(repoRoot, '.oxlintrc.json'), 'utf8')) as {
    overrides: { files: string[]; rules: Record<string, unknown> }[]
  }
  t.alike(
    overrides.flatMap(({ files, rules }) => (rules['messages/no-matching'] === 'off' ? files : [])),
    ['lib/core/records/released-sentences.ts']
  )
  const directives = sourceFiles(join(repoRoot, 'lib')).flatMap(
    (path) => fs.readFileSync(path, 'utf8').match(/lint-disable.*no-matching.*/g) ?? []
  )
  t.alike(
    directives.filter((one) => !/^lint-disable-next-line messages\/no-matching -- \S/.test(one)),
    []
  )
})
