/** The messages of the channel `upswell/folder/1` keep their bytes. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { fromHex, fromText, toHex } from '../../../../lib/core/base/bytes.ts'
import type { CoreCipher } from '../../../../lib/core/trust/private/core-cipher.ts'
import { encodeBlockCount, openBlock } from '../../../../lib/net/feed/folders/folder-blocks.ts'
import { encodeAnswer, encodeRequest } from '../../../../lib/net/feed/folders/folder-link.ts'

const { publicBlock, privateBlock, ...messages } = JSON.parse(
  readFileSync('fixtures/records/folder.json', 'utf8')
)

test('requests and answers are encoded as recorded', (t) => {
  const tree = fromHex('07'.repeat(32))
  t.alike(messages, {
    countRequest: toHex(encodeRequest({ id: 1, tree, block: null })),
    blockRequest: toHex(encodeRequest({ id: 5, tree, block: 300 })),
    countAnswer: toHex(encodeAnswer({ id: 1, body: encodeBlockCount(300) })),
    refusal: toHex(encodeAnswer({ id: 5, body: fromHex('') }))
  })
})

// Another version of zlib may deflate a block to other bytes, so these are only read.
test('recorded blocks open', (t) => {
  const cipher = { key: fromHex('03'.repeat(32)) } as CoreCipher
  const block = toHex(fromText('hello'))
  t.is(toHex(openBlock(fromHex(publicBlock), null)), block)
  t.is(toHex(openBlock(fromHex(privateBlock), cipher)), block)
})
