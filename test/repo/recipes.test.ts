/** Keeps each file in docs/recipes.md and docs/validators.md equal to that of its example folder. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import test from 'brittle'

const libraryExamples = new Set(['http-service'])
const fileOf = (folder: string): string => `fixtures/examples/${folder}/ota.json`
const page = ['recipes', 'validators']
  .map((name) => readFileSync(`docs/${name}.md`, 'utf8'))
  .join('\n')
const recipes = [...page.matchAll(/^Folder: .*\/examples\/([\w-]+)\)\n\n```json\n([^`]+)```/gm)]

test('each recipe shows the ota.json of its folder', (t) => {
  t.is(recipes.length, page.split('```json').length - 1, 'every file names its folder')
  for (const [, folder = '', json = ''] of recipes)
    t.alike(JSON.parse(json), JSON.parse(readFileSync(fileOf(folder), 'utf8')), folder)
})

test('each example app has a recipe', (t) => {
  const folders = readdirSync('fixtures/examples').filter(
    (folder) => existsSync(fileOf(folder)) && !libraryExamples.has(folder)
  )
  t.alike(recipes.map(([, folder = '']) => folder).toSorted(), folders.toSorted())
})
