import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { formatJoin, parseJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { idOf } from '../../../support/core/statements.ts'

test('a join string holds the network id and an optional checkpoint', (t) => {
  const network = idOf(1)
  const checkpoint = { version: 12, id: idOf(2) }
  t.is(formatJoin(network), toZ32(network))
  t.is(formatJoin(network, checkpoint), `${toZ32(network)}@12:${toZ32(idOf(2))}`)
  // Line-wrapped, as by a mail client.
  const read = parseJoin(` ${formatJoin(network, checkpoint).replace(':', ':\r\n  ')}\n`)
  t.is(toHex(read.network), toHex(network))
  t.is(read.checkpoint?.version, 12)
  t.is(toHex(read.checkpoint!.id), toHex(checkpoint.id))
  t.is(parseJoin(toZ32(network)).checkpoint, null)
})

test('rejects malformed join strings', (t) => {
  const good = toZ32(idOf(1))
  const bad = ['', 'x', good.slice(1), `${good}@`, `${good}@1`, `${good}@0:${good}`]
  bad.push(`${good}@1:${good}@2`, `${good}@-1:${good}`, `${good}@1.5:${good}`, `${good}@1:x`)
  bad.push(`${good}@99999999999999999:${good}`, good.toUpperCase())
  let refused = 0
  for (const text of bad) {
    try {
      parseJoin(text)
      t.fail(`accepted "${text}"`)
    } catch (error) {
      if (isOtaError(error, 'USAGE')) refused++
    }
  }
  t.is(refused, bad.length)
})
