/** Checks the code against the vectors of spec/variables.md and spec/node-status.md. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { fromHex, fromText, toHex, toText } from '../../../../lib/core/base/bytes.ts'
import {
  decodeVariableChange,
  encodeVariableChange
} from '../../../../lib/core/records/authority/variables.ts'
import {
  answerSigningInput,
  decodeRemoteReply,
  remoteAnswerFrame,
  remoteRequestFrame,
  requestSigningInput
} from '../../../../lib/core/records/frames/remote.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { verify } from '../../../../lib/core/trust/keys.ts'
import { boxPairFromSeed, unseal, type BoxPair } from '../../../../lib/core/trust/private/box.ts'
import { channelPair } from '../../../../lib/core/trust/private/channel-boxes.ts'
import { sealValues } from '../../../../lib/core/trust/private/variable-values.ts'

const vectors = JSON.parse(readFileSync('fixtures/records/variables.json', 'utf8')) as {
  network: string
  change: Record<'groupSecret' | 'channelSeed' | 'body', string> & { values: string[] }
  logs: Record<'sessionSeed' | 'line' | 'request' | 'answer', string>
}
const network = fromHex(vectors.network)

test('a change of variables', (t) => {
  const { body, groupSecret, channelSeed, values } = vectors.change
  const change = decodeVariableChange(fromHex(body))
  t.is(toHex(encodeVariableChange(change)), body)
  const seed = fromHex(channelSeed)
  const channel: BoxPair = boxPairFromSeed(hash([fromText('upswell/channel-key/1stable')], seed))
  t.alike(channelPair(seed, 'stable').key, change.channelKey)
  const open = (sealed: Uint8Array) =>
    toHex(unseal(unseal(sealed, boxPairFromSeed(fromHex(groupSecret)))!, channel)!)
  const names = fromText('stable\nset TOKEN\nexpand DB\nunset OLD')
  t.ok(
    open(change.sealed).startsWith(toHex(hash([fromText('upswell/variables/1'), network, names])))
  )
  t.is(open(sealValues(network, change, values)), open(change.sealed))
})

test('a request for logs, and its answer', (t) => {
  const request = remoteRequestFrame.decode(fromHex(vectors.logs.request))
  t.ok(verify(requestSigningInput(network, request), request.signature, request.signer))
  const answer = remoteAnswerFrame.decode(fromHex(vectors.logs.answer))
  t.ok(verify(answerSigningInput(network, answer), answer.signature, answer.node))
  const session = boxPairFromSeed(fromHex(vectors.logs.sessionSeed))
  const { state, lines } = decodeRemoteReply(unseal(answer.sealed, session)!)
  t.alike([request.action, state, toText(lines[0]!.text)], ['logs', 'current', vectors.logs.line])
})
