/**
 * Recognises the line with which a queue library reports a failed job. Many log it below the level
 * ERROR because they will retry the job, or print no level at all.
 */
import type { LogRecord } from './log-record.ts'

type Format = (record: LogRecord) => boolean

const message =
  (form: RegExp): Format =>
  (record) =>
    form.test(record.message)

/** For libraries that also print a job's arguments or its result. */
const wording =
  (form: RegExp): Format =>
  (record) =>
    form.test(record.wording)

export const failedJobFormats: Readonly<Record<string, Format>> = {
  'Active Job': wording(
    /Error performing \S+ \(Job ID: |\b(?:[Rr]etrying|Discarded) [A-Z].{1,200} due to a [A-Z]/
  ),
  arq: wording(/\ds ! \S+ (?:failed, |max retries \d+ exceeded)/),
  Asynq: message(/Retry exhausted for task id=/),
  // A retry without an exception may be a poll.
  Celery: wording(
    /\] (?:retry: Retry in \S+: |raised expected: |reject )|Soft time limit \S+ exceeded for /
  ),
  'Delayed Job': message(/\) FAILED (?:\(\d+ prior attempts\)|permanently) /),
  Dramatiq: message(/Retrying message '[^']+' in \d+ milliseconds/),
  // One of its messages has the spelling "occured".
  Hangfire: message(/Failed to process the job '[^']+': an exception occurr?ed/),
  Laravel: message(/\d ?(?:m?s|MB) FAIL$|^\[[^\]]+\]\[[^\]]*\] Failed: /),
  'Laravel as JSON': ({ fields: { status, job, connection } }) =>
    status === 'released_after_exception' ||
    (status === 'failed' && job !== undefined && connection !== undefined),
  MassTransit: message(/\bR-RETRY \w+:/),
  NServiceBus: message(
    / Retry (?:is going to retry|will reschedule) message '[^']+' .{0,40}because of an exception/
  ),
  Oban: ({ fields }) => fields['event'] === 'job:exception',
  Resque: message(/\]\) failed: #</),
  River: message(/JobExecutor: Job errored/),
  RQ: wording(/: exception raised while executing \(/),
  Shoryuken: message(/INFO: failed in: [\d.]+ ms$/),
  Sidekiq: message(/\b(?:jid=|JID-).{1,300}: fail(?:: [\d.]+ sec)?$/),
  'Sidekiq as JSON': (record) => record.message === 'fail' && 'ctx' in record.fields,
  'Symfony Messenger': wording(/Error thrown while handling message /)
}

const formats = Object.values(failedJobFormats)

export function reportsFailedJob(record: LogRecord): boolean {
  return formats.some((matches) => matches(record))
}
