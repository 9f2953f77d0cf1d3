/** Tests what follows when a shadow run tries a destination that `ota.json` does not declare. */
import test from 'brittle'
import type { Destination } from '../../../../lib/host/sandbox/egress/destination.ts'
import { egressOutcome } from '../../../support/host/egress-outcome.ts'

test('a destination that a variable names is expected', (t) => {
  for (const value of [
    'redis://cache.test',
    'rediss://user:p%40ss=word@Cache.Test:6379/0?ssl=true',
    'jdbc:redis://other.test:1,cache.test:6379/0',
    'cache.test',
    'cache.test:6379',
    'host=cache.test port=6379',
    '{"hosts":["cache.test:6379"]}'
  ])
    t.is(egressOutcome({ variables: ['production', value] }), 'pass', value)
  const others: readonly (readonly [string, Destination])[] = [
    ['redis://[2001:db8::1]:6379', { proto: 'tcp', host: '2001:db8::1', port: 6379 }],
    ['192.0.2.7:8125', { proto: 'udp', host: '192.0.2.7', port: 8125 }],
    ['mongodb+srv://db.test/shop', { proto: 'dns', host: '_mongodb._tcp.db.test', port: 0 }],
    ['unix:///run/cache.sock', { proto: 'unix', host: '/run/cache.sock', port: 0 }],
    ['postgres:///shop?host=/run/pg', { proto: 'unix', host: '/run/pg/.s.PGSQL.5432', port: 0 }]
  ]
  for (const [value, destination] of others)
    t.is(egressOutcome({ variables: [value] }, [destination]), 'pass', value)
})

test('any other destination is a question', (t) => {
  for (const value of [
    '',
    '*',
    'redis://cache.test:6380',
    'my-cache.test',
    'https://cache.test@a.test'
  ])
    t.is(egressOutcome({ variables: [value] }), 'asks', value)
})

test('a required check, a first install and a struck destination fail, whatever the variables say', (t) => {
  for (const variables of [[], ['redis://cache.test']]) {
    t.is(egressOutcome({ variables, egress: 'require' }), 'phone-home')
    t.is(egressOutcome({ variables, isFirstInstall: true }), 'phone-home')
    t.is(egressOutcome({ variables, forbidden: ['tcp:cache.test:6379'] }), 'phone-home')
  }
})
