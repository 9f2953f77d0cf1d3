import { equal, isZero } from '../../base/bytes.ts'
import type { Fail } from '../codec/codec.ts'
import type { EvidenceDraft } from './types.ts'

/**
 * Checks that stage, interval, seq and subject are valid for the body's type. Unused fields must be
 * zero, or one report could be published under several ids.
 */
export function checkEvidenceHeader(draft: EvidenceDraft, fail: Fail): void {
  const { body, stage, interval, seq } = draft
  const requireZero = (name: string, value: number): void => {
    if (value !== 0) fail('NOT_CANONICAL', `${name} of ${body.tag} must be 0, got ${value}`)
  }
  switch (body.tag) {
    case 'enrol':
      return requireZero('seq', seq)
    case 'outcome':
      return checkOutcome(draft, fail)
    case 'census':
      requireZero('stage', stage)
      if (seq > 1) fail('NOT_CANONICAL', `seq of census must be 0 or 1, got ${seq}`)
      return
    case 'verdict':
      if (seq !== stage) fail('NOT_CANONICAL', `seq of verdict must equal its stage, got ${seq}`)
      return
    case 'presence':
      requireZero('stage', stage)
      return requireZero('interval', interval)
    case 'attest':
      return requireZero('interval', interval)
    case 'vote':
    case 'brake':
      return requireZero('stage', stage)
    case 'endorse':
      requireZero('stage', stage)
      requireZero('interval', interval)
      if (!equal(draft.subject, body.endorse.release.subarray(0, 16))) {
        fail('NOT_CANONICAL', 'subject of endorse must be a prefix of its release id')
      }
      return
    case 'beacon':
      requireZero('stage', stage)
      requireZero('interval', interval)
      if (!isZero(draft.subject)) fail('NOT_CANONICAL', 'a beacon must not have a subject')
  }
}

/** Stage 0 is the shadow phase: one report per treated node, and the only use of `unable`. */
function checkOutcome({ body, stage, seq }: EvidenceDraft, fail: Fail): void {
  if (body.tag !== 'outcome') return
  if (seq === 0) fail('NOT_CANONICAL', 'seq of outcome must be its checkpoint + 1, got 0')
  if (stage > 0 && body.outcome.result === 'unable') {
    fail('NOT_CANONICAL', 'result unable is valid only in the shadow stage')
  }
  if (stage === 0 && (seq !== 1 || body.outcome.arm !== 'treated')) {
    fail('NOT_CANONICAL', 'a shadow outcome must have seq 1 and arm treated')
  }
}
