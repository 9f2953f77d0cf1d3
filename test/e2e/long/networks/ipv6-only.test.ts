import { testPublisherOn } from './scenario.ts'

testPublisherOn('IPv6 only')
