import { testPublisherOn } from './scenario.ts'

testPublisherOn('symmetric NAT')
