/**
 * Lines that runtimes, loggers, queue libraries and drivers print. Names, times, ids and paths are
 * replaced, and long lines and stack traces are shortened.
 *
 * These follow the logging call in the library's source: Asynq, Dramatiq, Google Cloud, Hangfire,
 * Laravel (except `Failed:` and its trace), MassTransit, .NET, Next.js, NServiceBus, Oban, Resque,
 * River, Serilog, Shoryuken, zap as text, and the lines marked "source". The other libraries' lines
 * are captured from real runs. Harmless lines and an app's own words may be made up.
 */

export const traceback =
  'Traceback (most recent call last):\n  File "t.py", line 2, in mail\n    f()\nKeyError: \'total\''
const nodeTrace = 'TypeError: x is not a function\n    at run (/a.js:1:1)\n    at /a.js:2:1'

export const stackTraces: Readonly<Record<string, string>> = {
  Node: `${nodeTrace} {\n  code: 'E'\n}`,
  'Next.js': ` ⨯ ${nodeTrace}`,
  Python: traceback,
  "Python's logging": `ERROR:root:job 7 stopped\n${traceback}`,
  'Django Q': `00:15:40 [Q] ERROR Failed [mail] - 'total' : ${traceback}`,
  Java: 'java.lang.Exception: no\n\tat a.Main.main(Main.java:416)\nCaused by: java.net.UnknownHostException: db.test\n\tat java.base/java.net.Socket.connect(Socket.java:633)\n\t... 3 more',
  'Ruby 3.1': "a.rb:1:in `f': no (KeyError)\n\tfrom a.rb:1:in `<main>'",
  'Ruby 4.0': "a.rb:1:in 'Object#f': no (KeyError)\n\tfrom a.rb:1:in '<main>'",
  Rails:
    "[43de]   \n[43de] KeyError (no):\n[43de]   \n[43de] app/controllers/a_controller.rb:3:in `show'",
  PHP: 'PHP Fatal error:  Uncaught Exception: no in a.php:1\nStack trace:\n#0 [internal function]: {closure}()\n#1 a.php(1): array_map()\n#2 {main}\n  thrown in a.php on line 1',
  Laravel:
    '[2027-01-01 00:15:40] production.ERROR: no {"exception":"[object] (Exception(code: 0): no at /a.php:2)\n[stacktrace]\n#0 /Job.php(98): Mail->fire()\n"} ',
  Go: 'panic: failed to open database\n\ngoroutine 131 [running]:\ngo.uber.org/zap.(*Logger).Panic(0xc0000afe60, 0x2)\n\t/logger.go:225 +0x7f',
  Pino: JSON.stringify({ level: 50, err: { type: 'TypeError', stack: nodeTrace }, msg: 'no' }),
  structlog: JSON.stringify({ event: 'no', level: 'error', exception: traceback })
}

export const errorLevels: Readonly<Record<string, string>> = {
  Pino: '{"level":50,"time":1798789565601,"pid":7,"hostname":"a","msg":"no"}',
  'Google Cloud': '{"message": "no", "severity": "ERROR", "logging.googleapis.com/trace": ""}',
  Serilog: '{"@t":"2027-01-01T00:15:40Z","@mt":"no","@l":"Fatal"}',
  Monolog: '[2027-01-01T00:15:40.693922+00:00] production.ERROR: no [] []',
  'Monolog as JSON': '{"message":"no","context":{"level":"info"},"level":400,"level_name":"ERROR"}',
  logrus: 'time="2027-01-01T00:15:40Z" level=error msg="no INFO here"',
  structlog: '2027-01-01 00:15:40 [error    ] no                             job=7',
  zap: '2027-01-01T00:15:40.000Z\tERROR\ta.go:1\tno\t{"job": 7}',
  'zap as JSON': '{"level":"panic","ts":"2027-01-01T00:15:40.589Z","caller":"a.go:161","msg":"no"}',
  nginx:
    '2027/01/01 00:15:40 [error] 7#7: *1 connect() failed (111: Connection refused) while connecting to upstream',
  klog: 'E0101 00:15:40.563404   15442 memcache.go:265] "Unhandled Error" err="no"',
  zerolog: '\u001B[90m2027-01-01T00:15:40Z\u001B[0m \u001B[31mERR\u001B[0m \u001B[1mno\u001B[0m',
  CometBFT: 'E[2027-01-01|12:00:00.000] this block is invalid    module=consensus height=7',
  Lighthouse: 'Jan 01 12:00:00.000 ERRO Invalid block from peer    slot: 7, service: sync',
  'logrus in colour': '\u001B[31mERRO\u001B[0m[0007] no     \u001B[31mpeer\u001B[0m=a',
  'logrus, fatal': 'FATA[0007] no',
  'logrus behind a prefix': 'web.1 | ERRO[0007] no',
  'a short level in brackets': 'sync [ERRO] no',
  'a tag that resembles a level': '[TRAC] ERROR: no',
  'logrus, panic': 'PANI[0007] no',
  'zap, dpanic': '{"level":"dpanic","msg":"no"}',
  'zap, DPANIC': '2027-01-01T00:15:40.000Z\tDPANIC\ta.go:1\tno',
  'zerolog, panic': '12:15AM PNC no',
  btcd: '2027-01-01 00:15:40.000 [CRT] CHAN: no',
  log15: 'EROR[01-01|00:15:40] no',
  'log15 as logfmt': 't=2027-01-01T00:15:40+0000 lvl=eror msg=no',
  '.NET': 'fail: Worker[0]\n      no'
}

const activeJob = '[ActiveJob] [MailJob] [b6e1]'
const celery = '[2027-01-01 00:15:10,013: INFO/ForkPoolWorker-1] Task shop.retry_failed[60a6]'
const sidekiq =
  '2027-01-01T00:14:50.249Z pid=7 tid=kzx class=FailedPaymentJob jid=5b40 elapsed=0.015'
const delayed = '[Worker(host:a pid:7)] Job Mail (id=1)'
const laravel = '"uuid":"7","connection":"redis","queue":"default","job":"Mail"'

/** For each library: a similar line that reports no failure, and then its reports of a failed job. */
export const jobLines: Readonly<Record<string, readonly [string, ...string[]]>> = {
  'Active Job': [
    `${activeJob} Performing MailJob (Job ID: b6e1) from Sidekiq(default) with arguments: "charge.failed", :error, {"level":"ERROR"}`,
    `${activeJob} Error performing MailJob (Job ID: b6e1) from Sidekiq(default) in 0.15ms: KeyError (no):`,
    'Retrying MailJob in 3 seconds, due to a KeyError.',
    'Retrying MailJob (Job ID: b6e1) after 1 attempts in 3 seconds, due to a KeyError (no).', // source
    'Discarded MailJob due to a TypeError.'
  ],
  arq: [
    "00:14:46:   0.01s ← 7:mail ● {'sent': 9, 'failed': 1}\n00:14:46:   0.00s ↻ 7:mail retrying job in 0.00s",
    "00:14:46:   0.01s ! 7:mail failed, KeyError: 'total'",
    '00:14:46:   0.51s ! 7:mail max retries 1 exceeded'
  ],
  Asynq: [
    'asynq: pid=7 2027/01/01 00:14:46.000001 INFO: Starting processing',
    'asynq: pid=7 2027/01/01 00:14:46.000001 WARN: Retry exhausted for task id=4ec2'
  ],
  Celery: [
    `${celery} succeeded in 0.05s: {'status': 'failed'}\n${celery} retry: Retry in 500s`,
    `${celery} retry: Retry in 500s: KeyError(1)`,
    `${celery} raised expected: KeyError(1)`,
    `${celery} reject requeue=False: no`,
    '[2027-01-01 00:15:12,101: WARNING/MainProcess] Soft time limit (2s) exceeded for c.mail[da51]'
  ],
  'Delayed Job': [
    '[Worker(host:a pid:7)] 9 jobs processed at 3.1 j/s, 0 failed',
    `${delayed} FAILED (0 prior attempts) with KeyError: no`,
    `${delayed} FAILED permanently because of 25 consecutive failures`
  ],
  Dramatiq: [
    '[PID 7] [MainThread] [dramatiq.WorkerProcess(0)] [INFO] Worker process is ready for action.',
    "[PID 7] [Thread-4] [dramatiq.middleware.retries.Retries] [INFO] Retrying message '7' in 900 milliseconds."
  ],
  Hangfire: [
    "warn: Hangfire.AutomaticRetryAttribute[0]\n      Processed the job '7': no exception occured.",
    "      Failed to process the job '7': an exception occurred. Retry attempt 1 of 10 will be performed in 00:00:24.",
    "      Failed to process the job '7': an exception occured. Job was automatically deleted because the retry attempt count exceeded 10."
  ],
  Laravel: [
    '  2027-01-01 00:14:46 App\\Jobs\\MailFailed ..... 3.05ms DONE',
    '  2027-01-01 00:14:46 App\\Jobs\\Mail ..... 3.05ms FAIL',
    '[2027-01-01 00:14:46][7] Failed:     App\\Jobs\\Mail'
  ],
  'Laravel as JSON': [
    `{"level":"info",${laravel},"status":"success","result":"deleted"}`,
    `{"level":"warning",${laravel},"status":"released_after_exception"}`,
    `{"level":"warning",${laravel},"status":"failed"}`
  ],
  MassTransit: [
    '      RECEIVE rabbitmq://host/mail_error 7 Mail',
    '      R-RETRY rabbitmq://host/mail 7 Mail'
  ],
  NServiceBus: [
    "2027-01-01 00:14:46.515 INFO  Retry will reschedule message '590f' because of a rate limit",
    "2027-01-01 00:14:46.515 INFO  Immediate Retry is going to retry message '590f' because of an exception:",
    "2027-01-01 00:14:46.515 WARN  Delayed Retry will reschedule message '590f' after a delay of 00:00:10 because of an exception:"
  ],
  Oban: [
    '00:14:46.515 [info] {"args":{"state":"failure"},"event":"job:stop","state":"success"}',
    '00:14:46.515 [info] {"args":{},"error":"** (RuntimeError) no","event":"job:exception","state":"failure"}'
  ],
  Resque: [
    '*** got: (Job{mail} | Mail | ["job failed"])',
    '*** (Job{mail} | Mail | [1]) failed: #<RuntimeError: no>'
  ],
  River: [
    'level=INFO msg="producer: Producer job counts" num_completed_jobs=9',
    'level=WARN msg="jobexecutor.JobExecutor: Job errored; retrying" error=no job_id=7 job_kind=mail'
  ],
  RQ: [
    "00:14:46 default: t.mail('ERROR: charge failed') (938c)",
    '00:14:46 [Job 938c]: exception raised while executing (t.mail)'
  ],
  Shoryuken: [
    '7 TID-x Mail/failed/7 INFO: completed in: 3.2 ms',
    '7 TID-x Mail/default/7 INFO: failed in: 3.2 ms'
  ],
  Sidekiq: [
    `${sidekiq} INFO: done`,
    `${sidekiq} INFO: fail`,
    `\u001B[1;34mINFO \u001B[0m ${sidekiq}: fail\r`, // source
    '7 TID-2kf Mail JID-0d5f INFO: fail: 0.1 sec' // source
  ],
  'Sidekiq as JSON': [
    '{"pid":7,"tid":"kyb","lvl":"INFO","msg":"done","ctx":{"class":"ErrorJob","jid":"98be"}}',
    '{"pid":7,"tid":"kyb","lvl":"INFO","msg":"fail","ctx":{"class":"MailJob","jid":"98be"}}'
  ],
  'Symfony Messenger': [
    '00:14:46 INFO      [messenger] App\\Error\\Mail was handled successfully (acknowledging to transport).',
    '00:14:46 WARNING   [messenger] Error thrown while handling message Mail. Sending for retry #1 using 1000 ms delay. Error: "Handling "Mail" failed: no" ["class" => "Mail","retryCount" => 1]',
    '[2027-01-01T00:14:46.478291+00:00] messenger.WARNING: Error thrown while handling message {class}. Sending for retry #{retryCount} using {delay} ms delay. Error: "{error}" {"class":"Mail","retryCount":1} []'
  ]
}

/** Failures that only their words reveal. */
export const failureWords: readonly string[] = [
  "thread 'main' (15510) panicked at main.rs:1:11:", // Rust
  'asyncio.exceptions.CancelledError', // Python
  'Moving job to FailedJobRegistry (Work-horse terminated unexpectedly; waitpid returned 9 (signal 9); )', // RQ, source
  "[dramatiq.middleware.retries.Retries] [WARNING] Retries exceeded for message '7'.",
  // An app's own words.
  'job 12 failed: connection refused',
  'connection failed',
  'INFO FAILED mail 7',
  "pid=7 tid=kzx WARN: NoMethodError: undefined method `total' for nil:NilClass",
  "WARN -- : undefined method 'x' (NoMethodError)",
  'warn: job 7 failed: 503 Service Unavailable',
  'WARN task{task_id=7}: task.failed done_in=1ms',
  'WARN could not process job 7',
  'WARN job 7 timed out after 30s',
  'WARN 7 moved to the dead letter queue',
  'INFO Job 7 finished with error: x',
  'INFO jid=7 class=Mail failed',
  "{ job: 7, error: 'refused' }",
  '{"severity":"WARN","job_status":"fail"}',
  '{"level":40,"jobId":"7","msg":"job failed"}',
  '{"level":40,"jobId":"7","err":{"type":"TypeError"},"msg":"will retry"}',
  '{"level":"info","job":"mail","success":false}',
  'level=warn job=mail err="refused"',
  'level=info msg="job finished" status=failed'
]

export const harmlessLines: readonly string[] = [
  'job done',
  'I[2027-01-01|12:00:00.000] Dialling again    module=p2p tries=7 err="connection refused"',
  'D[2027-01-01|12:00:00.000] ERROR reply ignored    module=p2p err="timeout"',
  'Jan 01 12:00:00.000 DEBG Dial failed    error: timeout',
  'DEBU[0007] dial failed    error=timeout',
  'loading the CRT file of PNC bank',
  'sold 2 CRT monitors',
  'Arquivo sem ERRO encontrado',
  '0 ERRO, 12 OK',
  'GET /api/ERRO 200',
  'customer FATA Holdings signed in',
  'PNC transfer booked',
  '2027-01-01 10:00:00 CRT renewed for a.test',
  'INFO retried a job that had failed with an error',
  '{"level":30,"msg":"handled error"}',
  '{"level":"warn","error":"slow"}',
  'WARNING: deprecated; this will be an ERROR',
  '(node:1) [DEP0005] DeprecationWarning: old\n    at run (/a.js:1:1)',
  '127.0.0.1 - - "GET /error?error=1 HTTP/1.1" 200 5 "GET /js/error.js"',
  'batch done: 20 ok, 0 failed, no error, errors: 0, failed=0',
  '{"job":1,"error":null}',
  '{"msg":"sent","errors":[],"failed":[]}',
  'msg=sent error=<nil>',
  'level=info msg="job finished" error="<nil>" job=7',
  'level=info msg="set level=error" job=7',
  '{"level":"info","webhook":3,"payment":{"status":"failed"},"msg":"webhook stored"}',
  '{"level":"info","status":"failed","msg":"webhook stored"}',
  '{"payload":{"level":"error"},"level":"info","msg":"job done"}',
  'received {"level":"error","msg":"job failed"}',
  "{'sent': 9, 'failed': 0, 'error': None}",
  '{"sent" => 9, "failed" => 0, "error" => nil}',
  "{\n  status: 'failed',\n  failed: 2,\n  error: null\n}",
  'Result(sent=9, failed=0, error=None)',
  'handled charge.failed',
  'DEBUG consumer poll timed out',
  'INFO moved 0 messages to dead letter queue',
  '0 jobs failed',
  'INFO 127.0.0.1 "GET /jobs?status=failed" 200',
  'WARN DEPRECATION WARNING: this option of a job will raise an error in 8.0',
  "SELECT * FROM failed_jobs WHERE status = 'failed'",
  '{"level":30,"msg":"job counts","failed":3}',
  '{"level":40,"jobId":"7","err":{},"msg":"slow"}',
  '{"level":"info","job":"mail","success":true,"cached":false}',
  'info: job 7 done, failed=2 sent=9',
  'INFO login failed for a user',
  'INFO job 7 start (on failure: retry)',
  'INFO job 7: sent the "payment failed" mail',
  'INFO job 7 done: Payment failed notice sent',
  'INFO job 7 finished without error',
  'INFO job counts { waiting: 0, failed: 3 }',
  'INFO job 7 ended; failed 0, failed jobs: 0',
  'Cleaning FailedJobRegistry',
  '[43de]   \n[43de] Processing by AController#show as HTML',
  'loaded shop.errors.PaymentError',
  'INFO searching for Traceback (most recent call last):',
  'Trace: x\n    at run (/a.js:1:1)',
  'x'.repeat(100_000)
]

const psql = 'psql: error: connection to server at "192.0.2.2", port 5432 failed:'
const psqlLookup = 'psql: error: could not translate host name "db.test" to address:'

/** What each client prints when its server cannot be reached. */
export const outages: Readonly<Record<string, readonly string[]>> = {
  'Active Record': [
    'connection to server at "127.0.0.1", port 5432 failed: Connection refused (ActiveRecord::ConnectionNotEstablished)'
  ],
  Celery: [
    'consumer: Cannot connect to redis://127.0.0.1:6379//: Error 111 connecting to 127.0.0.1:6379.'
  ],
  'Connector/J': ['Communications link failure during commit(). Transaction resolution unknown.'], // source
  curl: [
    "curl: (7) Failed to connect to 127.0.0.1 port 81 after 0 ms: Couldn't connect to server",
    'curl: (6) Could not resolve host: db.test'
  ],
  Java: ['Caused by: java.net.UnknownHostException: db.test'],
  kubectl: [
    'Unable to connect to the server: dial tcp: lookup db.test: no such host',
    'Unable to connect to the server: dial tcp 192.0.2.2:80: i/o timeout'
  ],
  MariaDB: ["ERROR 2002 (HY000): Can't connect to server on '127.0.0.1' (115)"],
  "Node's fetch": [
    'ConnectTimeoutError: Connect Timeout Error (attempted address: 127.0.0.1:84, timeout: 10000ms)'
  ],
  'node-postgres': [
    'Error: connect ECONNREFUSED 127.0.0.1:5432',
    'Error: connect ETIMEDOUT 192.0.2.2:5432',
    'Error: connect EHOSTUNREACH 192.0.2.3:5432 - Local (0.0.0.0:0)',
    'Error: connect ENETUNREACH 192.0.2.2:5432 - Local (0.0.0.0:0)',
    'Error: getaddrinfo ENOTFOUND db.test',
    'Error: getaddrinfo EAI_AGAIN db.test',
    'Error: Connection terminated due to connection timeout'
  ],
  PDO: ['Next PDOException: SQLSTATE[HY000] [2006] MySQL server has gone away in a.php:1'],
  Prisma: ["Can't reach database server at `db.test:5432`"], // source
  psql: [
    `${psql} Connection timed out`,
    `${psql} No route to host`,
    `${psql} Network is unreachable`,
    `${psql} FATAL:  the database system is starting up`,
    `${psql} FATAL:  the database system is shutting down`,
    `${psql} FATAL:  the database system is in recovery mode`, // source
    `${psql} FATAL:  the database system is not yet accepting connections`, // source
    'FATAL:  terminating connection due to administrator command', // source
    'server closed the connection unexpectedly', // source
    `${psqlLookup} Name or service not known`,
    `${psqlLookup} Temporary failure in name resolution`
  ],
  PyMongo: [
    'pymongo.errors.ServerSelectionTimeoutError: 127.0.0.1:27017: [Errno 111] Connection refused'
  ],
  'redis-rb': ['Error connecting to Redis on 127.0.0.1:6379 (Errno::ECONNREFUSED)']
}
