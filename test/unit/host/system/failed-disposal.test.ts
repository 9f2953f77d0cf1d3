import test from 'brittle'
import { attempt, errorCode, errorMessage, OtaError } from '../../../../lib/core/base/errors.ts'
import { diskError, errnoOf } from '../../../../lib/host/system/system-errors.ts'

function failTwice(first: Error): void {
  using _ = {
    [Symbol.dispose]() {
      throw new Error('cannot close')
    }
  }
  throw first
}

function thrownAfter(first: Error): unknown {
  try {
    failTwice(first)
  } catch (error) {
    return error
  }
  return null
}

test('an error keeps its code and message through a failed disposal', (t) => {
  const locked = new OtaError('LOCKED', 'the home is in use')
  const thrown = thrownAfter(locked)
  t.not(thrown, locked)
  t.alike([errorCode(thrown), errorMessage(thrown)], ['LOCKED', 'the home is in use'])
  t.is(
    attempt(() => failTwice(locked), 'LOCKED'),
    locked
  )
  const full = thrownAfter(Object.assign(new Error('full'), { code: 'ENOSPC' }))
  t.alike([errnoOf(full), diskError('write', 'a', full).code], ['ENOSPC', 'NO_SPACE'])
})
