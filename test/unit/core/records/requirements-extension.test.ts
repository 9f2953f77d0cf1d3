import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import {
  requirementsExtension,
  requirementsOf
} from '../../../../lib/core/records/authority/release-extensions.ts'

const requires = { os: ['linux'], arch: ['arm64', 'x64'], node: '20', installer: '1.2.0' }
/** As spec/formats.md describes it: a count before each list, and a length before each text. */
const vector = '01 056c696e7578 02 0561726d3634 03783634 023230 05312e322e30'.replaceAll(' ', '')

test('extension 133 of a release has the specified bytes', (t) => {
  t.alike(
    requirementsExtension([requires]).map(({ tag, bytes }) => [tag, toHex(bytes)]),
    [[133, vector]]
  )
  t.alike(requirementsOf({ ext: [{ tag: 133, bytes: Buffer.from(vector, 'hex') }] }), requires)
})

test('it states only what all packs require, and damaged bytes require nothing', (t) => {
  const ext = requirementsExtension([requires, { ...requires, os: ['darwin'] }])
  t.alike(requirementsOf({ ext }), { ...requires, os: [] })
  t.alike(requirementsExtension([{ node: '20' }, { node: '22' }]), [])
  const cut = Buffer.from(vector.slice(0, -2), 'hex')
  t.alike(requirementsOf({ ext: [{ tag: 133, bytes: cut }] }), {})
})
