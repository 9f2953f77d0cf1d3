import { testPublisherOn } from './scenario.ts'

testPublisherOn('home NAT')
