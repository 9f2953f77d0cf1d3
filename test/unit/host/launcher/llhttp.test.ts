import test from 'brittle'
import { llhttp } from '../../../../lib/host/launcher/http/http1.ts'

test('Node still has the deprecated node:_http_common (DEP0199), without which the HTTP proxy cannot start', (t) => {
  t.not(llhttp(), null)
})
