/** Compression must be identical across Node versions so that any node can rebuild a core. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import test from 'brittle'
import { compressOnThisThread } from '../../../../lib/core/artifact/compression.ts'
import { encodeCorpus, type Encoded } from '../../../support/core/artifact/encoder-corpus.ts'
import { otherNodes } from '../../../support/paths.ts'

const recorded = JSON.parse(readFileSync('fixtures/encoder/encoder-1.json', 'utf8')) as Encoded

test('S109 this Node version reproduces the recorded encoding', async (t) => {
  t.alike(await encodeCorpus(), recorded)
  t.alike(await encodeCorpus(compressOnThisThread), recorded, 'synchronous encoding matches too')
  t.comment(`Node ${process.versions.node}, brotli ${process.versions['brotli'] ?? 'unknown'}`)
})

test(
  'S109 other Node versions produce the same encoding',
  { skip: otherNodes.length === 0 },
  (t) => {
    const script = fileURLToPath(
      new URL('../../../support/core/artifact/print-encoding.js', import.meta.url)
    )
    for (const node of otherNodes) {
      const found = JSON.parse(execFileSync(node, [script], { encoding: 'utf8' })) as Encoded
      const version = execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()
      t.alike(found, recorded, version)
    }
  }
)
