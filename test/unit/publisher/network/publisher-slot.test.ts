import test from 'brittle'
import { publisherSlot } from '../../../../lib/publisher/network/settings.ts'

const range = (slots: number) => [publisherSlot(slots, 0.999_999), publisherSlot(slots, 0)]

test("a publisher's slot is in the upper half of its invite", (t) => {
  t.alike(range(1), [0, 0])
  t.alike(range(8), [4, 7])
  t.alike(range(65_535), [32_767, 65_534])
})
