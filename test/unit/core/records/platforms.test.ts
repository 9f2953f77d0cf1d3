import test from 'brittle'
import { artifactIndex, artifactsFor } from '../../../../lib/core/records/authority/platforms.ts'
import { selectArtifact } from '../../../../lib/core/rollout/eligibility/select-artifact.ts'
import { makeArtifact } from '../../../support/core/statements.ts'

const portable = makeArtifact(1, 'any')
const native = makeArtifact(2, 'linux-x64')

test('a build for the own platform is preferred to one for any', (t) => {
  const both = [portable, native]
  t.is(selectArtifact(both, 'linux-x64').artifact, native)
  t.is(selectArtifact(both, 'win32-arm64').artifact, portable)
  t.alike([artifactIndex(both, 'linux-x64'), artifactIndex(both, 'linux-arm64')], [1, 0])
})

test('a build for one platform serves no other', (t) => {
  t.is(selectArtifact([native], 'linux-arm64').code, 'NOT_ELIGIBLE')
  t.alike(artifactsFor([native], 'any'), [])
  t.is(artifactIndex([native], 'linux-arm64'), -1)
})
