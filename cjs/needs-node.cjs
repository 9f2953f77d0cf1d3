const { OtaError } = require('../dist/lib/library/bare/bundle.cjs')

const message = 'upswell/app and upswell/publish need Node.js, and do not work on Bare'
throw new OtaError('HOST_UNSUPPORTED', message)
