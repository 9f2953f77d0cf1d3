import { equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import { failureLines } from '../../../lib/cli/publish/output/failures.ts'
import { openFailures } from '../../../lib/publisher/fleet/fetch-failures.ts'
import { encodeFailureReport } from '../../../lib/core/records/failure-report.ts'
import { boxPairOf } from '../../../lib/core/trust/private/box.ts'
import { sealToSigners } from '../../../lib/core/trust/private/readers.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { sampleFailure } from '../../support/core/records/failure-samples.ts'
import { makeTrust, nodePair, person, testNowMs } from '../../support/core/statements.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import type { FuzzRandom } from './random.ts'
import {
  assertSanity,
  attempt,
  tryEncode,
  type FuzzInput,
  type Outcome,
  type Target
} from './target.ts'

/** Fuzzes what `ota-publish why` decrypts, decodes and prints. */
export const failureReports: Target = { name: 'failure reports', weight: 4, sanity, run }

const trust = makeTrust()
const reader = boxPairOf(person(1))
const node = nodePair(1).key
const failures = [sampleFailure, { ...sampleFailure, output: '\u001b[31mStraße\u202e\r\n' }]
const report = encodeFailureReport({ node, failures })
/** The ephemeral keys of a sealed box differ from run to run, but no outcome depends on them. */
const sealReport = (bytes: Bytes): Bytes =>
  sealToSigners(trust, bytes, { next: () => 0, fill: (seed) => seed.fill(1) })
const sealed = sealReport(report)

function sanity(): void {
  assertSanity(openFailures(node, sealed, reader).length === 2, 'a good report')
}

async function run(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const isTampered = random.chance(1, 4)
  offered.what = isTampered ? 'an encrypted report' : 'a report'
  offered.bytes = isTampered ? mutateBytes(sealed, random) : mutateReport(random)
  return await attempt(
    () => openFailures(node, isTampered ? offered.bytes : sealReport(offered.bytes), reader),
    (read) => {
      if (isTampered && !equal(encodeFailureReport({ node, failures: read }), report)) {
        return 'a modified report was decrypted'
      }
      const lines = read.flatMap((failure) =>
        failureLines(failure, emptyTrustState(node), testNowMs)
      )
      return lines.some((line) => /[\p{Cc}\p{Cf}]/u.test(line))
        ? 'printed a control character'
        : null
    }
  )
}

function mutateReport(random: FuzzRandom): Bytes {
  if (random.chance(1, 2)) return mutateBytes(report, random)
  const changed = tryEncode(() => encodeFailureReport(mutateValue({ node, failures }, random)))
  return changed ?? splice(report, report, random)
}
