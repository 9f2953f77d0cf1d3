import test from 'brittle'
import { rmSync, writeFileSync } from 'node:fs'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('a suggestion is short for people, and has every field for scripts', async (t) => {
  const team = await InProcessSigners.solo(t)
  rmSync(team.file('build/ota.json'))
  writeFileSync(team.file('build/package.json'), '{ "dependencies": { "express": "4" } }')
  writeFileSync(
    team.file('build/main.js'),
    "const app = require('express')(); app.get('/health', f); app.listen(process.env.PORT)"
  )
  const release = ['release', 'file:build', '--alone', '--yes']
  t.ok((await team.run('a', ...release)).stdout.includes('"health": "/health"'))
  const { lines } = await team.run('a', ...release, '--json')
  const { listen, handover } = JSON.parse(String(lines[0]?.data['text'])) as Record<string, unknown>
  t.alike(listen, [{ name: 'http', default: '127.0.0.1:8080' }])
  t.alike(handover, { class: 'overlap', 'x-upswell-default': 'overlap', proxy: 'hold' })
})
